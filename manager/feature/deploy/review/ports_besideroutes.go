package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostaddr"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/site"
	"skein/manager/feature/deploy/ledger"
)

// portBesideRouteRisks finds the consoles that a file for a laptop publishes, such as those of Adminer or Flower. Visitors come by the
// stack's routes, so another port is probably a leftover. It is refused and not closed, since for mail or a VPN that would be an outage.
//
// The plan has given each port of a known database a label by now, so none of those is refused here.
func (c *Change) portBesideRouteRisks() (risks []project.Risk) {
	specs := c.targetSpecs()
	if !slices.ContainsFunc(specs, route.IsRouted) {
		return nil
	}

	wasPublic := map[string]bool{} // by hostaddr.Key alone, since the service may have been renamed
	for _, old := range c.Former.AllSpecs() {
		for _, port := range publicPortsOf(old) {
			wasPublic[hostaddr.Key(port)] = true
		}
	}

	for _, spec := range specs {
		if route.IsRouted(spec) {
			continue
		}

		reachable := project.RangesOf(publicPortsOf(c.Former.Services[spec.Name].Spec))
		var opened []swarm.PortConfig
		for _, port := range ledger.PublishedPorts(spec) {
			hasAddress := spec.Labels[hostaddr.Key(port)] != "" || c.Client.PublicOnPurpose[spec.Name].Has(port)
			if !hasAddress && !wasPublic[hostaddr.Key(port)] && !reachable.Has(port) {
				opened = append(opened, port)
			}
		}

		for _, run := range portRunsOf(opened) {
			risks = append(risks, project.Risk{
				Name:  NameToAllow(run.first),
				Cause: fmt.Sprintf("port %s of %s would be open to everybody who can reach a node, past the stack's routes", run, spec.Name),
				Fix: fmt.Sprintf("Write %q to close it, or a node's private address in place of the loopback's. Write %q if it is meant to be public",
					run.inFile(hostaddr.Loopback), run.inFile(hostaddr.Public)),
			})
		}
	}
	return risks
}

// publicPortsOf returns the ports that answer on all addresses, or on a public one. The spec may be nil.
func publicPortsOf(spec *swarm.ServiceSpec) (public []swarm.PortConfig) {
	for _, port := range ledger.PublishedPorts(spec) {
		addresses := hostaddr.Of(spec.Labels, port)
		if addresses == nil || slices.ContainsFunc(addresses, site.PublicText) {
			public = append(public, port)
		}
	}
	return public
}

// portRun is one port, or a range such as 10000-10100:10000-10100/udp, which gets a single refusal.
type portRun struct{ first, last swarm.PortConfig }

func portRunsOf(ports []swarm.PortConfig) (runs []portRun) {
	slices.SortFunc(ports, func(a, b swarm.PortConfig) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.PublishedPort, b.PublishedPort), cmp.Compare(a.TargetPort, b.TargetPort))
	})

	for _, port := range ports {
		if len(runs) > 0 && runs[len(runs)-1].goesOnWith(port) {
			runs[len(runs)-1].last = port
			continue
		}
		runs = append(runs, portRun{first: port, last: port})
	}
	return runs
}

func (r portRun) goesOnWith(port swarm.PortConfig) bool {
	areChosen := r.last.PublishedPort == 0 && port.PublishedPort == 0 // by the cluster
	isNextPublished := areChosen || port.PublishedPort == r.last.PublishedPort+1
	return port.Protocol == r.last.Protocol && port.TargetPort == r.last.TargetPort+1 && isNextPublished
}

// String spells the ports as a Compose file does.
func (r portRun) String() string {
	text := spellRange(r.first.TargetPort, r.last.TargetPort)
	if r.first.PublishedPort != 0 {
		text = spellRange(r.first.PublishedPort, r.last.PublishedPort) + ":" + text
	}
	if cmp.Or(r.first.Protocol, network.TCP) != network.TCP {
		text += "/" + string(r.first.Protocol)
	}
	return text
}

// inFile is String with an address. Ports without published numbers then have two colons.
func (r portRun) inFile(address string) string {
	if r.first.PublishedPort == 0 {
		return address + "::" + r.String()
	}
	return address + ":" + r.String()
}

func spellRange(first, last uint32) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d-%d", first, last)
}
