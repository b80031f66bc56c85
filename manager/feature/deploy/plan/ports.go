package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/hostaddr"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// shownFields are the changed fields of a service. Of a new one they are the host addresses of its ports, for clients that do not know
// Change.Ports.
func (p *planner) shownFields(name, action string) []project.Field {
	if action != project.Create {
		return p.fields[name]
	}
	labels, addrs := p.target.Services[name].Spec.Labels, map[string]string{}
	for _, key := range hostaddr.Keys(labels) {
		addrs[key] = labels[key]
	}
	return ledger.AsFields(ledger.SpecChanges(&swarm.ServiceSpec{}, &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: addrs}}, nil))
}

// describeExposure says what new services run and how they are reached.
func (p *planner) describeExposure(context.Context) error {
	for i := range p.plan.Changes {
		c := &p.plan.Changes[i]
		spec := p.target.Services[c.Name].Spec
		if c.Kind != ledger.KindService || spec == nil {
			continue
		}
		if c.Action == project.Create {
			c.Image = spec.TaskTemplate.ContainerSpec.Image
			c.Ports = describePorts(spec)
			for _, r := range route.Of(spec.Labels) {
				c.Routes = append(c.Routes, r.String())
			}
		}
		p.noteMovesToHostMode(p.before.Services[c.Name].Spec, spec)
	}
	return nil
}

// describePorts has one text for each group of ports that the same clients reach.
func describePorts(spec *swarm.ServiceSpec) (texts []string) {
	byReach := map[string][]string{}
	for _, port := range ledger.PublishedPorts(spec) {
		reach := "public on every node"
		if addresses := hostaddr.Of(spec.Labels, port); addresses != nil {
			reach = "only on " + strings.Join(addresses, ", ")
		} else if port.PublishMode == swarm.PortConfigPublishModeHost {
			reach = "public on its node"
		}
		byReach[reach] = append(byReach[reach], portName(port))
	}
	const mostNamed = 12 // a range may have thousands
	for _, reach := range ledger.SortedKeys(byReach) {
		names := byReach[reach]
		if len(names) > mostNamed {
			names = append(names[:mostNamed], fmt.Sprintf("and %d more", len(names)-mostNamed))
		}
		texts = append(texts, strings.Join(names, ", ")+" ("+reach+")")
	}
	if slices.ContainsFunc(spec.TaskTemplate.Networks, func(n swarm.NetworkAttachmentConfig) bool { return n.Target == store.NetworkHost }) {
		texts = append(texts, "all that it listens on (host network)")
	}
	return texts
}

func portName(port swarm.PortConfig) string {
	published := "any"
	if port.PublishedPort != 0 {
		published = fmt.Sprint(port.PublishedPort)
	}
	return fmt.Sprintf("%s:%d/%s", published, port.TargetPort, cmp.Or(port.Protocol, "tcp"))
}

// noteMovesToHostMode names the ports that leave the routing mesh. That happens on all nodes at once, while a node opens a port in host
// mode only for a new task. old is nil for a new service.
func (p *planner) noteMovesToHostMode(old, spec *swarm.ServiceSpec) {
	type nodePort struct {
		number   uint32
		protocol network.IPProtocol
	}
	nodePortOf := func(port swarm.PortConfig) nodePort {
		return nodePort{number: port.PublishedPort, protocol: cmp.Or(port.Protocol, network.TCP)}
	}

	wasOnMesh := map[nodePort]bool{}
	for _, port := range ledger.PublishedPorts(old) {
		if port.PublishedPort != 0 && port.PublishMode != swarm.PortConfigPublishModeHost {
			wasOnMesh[nodePortOf(port)] = true
		}
	}

	var moved []string
	for _, port := range ledger.PublishedPorts(spec) {
		if port.PublishMode == swarm.PortConfigPublishModeHost && wasOnMesh[nodePortOf(port)] {
			moved = append(moved, portName(port))
		}
	}
	if len(moved) == 0 {
		return
	}

	p.Event(project.Informs, "%s: moving %s to mode: host closes it on each node until a new task runs there",
		spec.Name, strings.Join(checkup.Few(moved), ", "))
}
