// This file keeps tasks reachable through a published port while an update changes its target, as from 8080:80 to 8080:3000.

package dispatcher

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/allocator"
)

func askedPorts(spec *swarm.ServiceSpec) []swarm.PortConfig {
	if spec == nil || spec.EndpointSpec == nil {
		return nil
	}
	return spec.EndpointSpec.Ports
}

// portsOfRevision returns the ports that a revision publishes. The service's record has only those of the newest.
func portsOfRevision(svc *store.Service, revision uint64) (ports []*api.PortConfig) {
	asked := askedPorts(svc.Revs[revision])
	if slices.Equal(asked, askedPorts(svc.Spec)) {
		return svc.Ports
	}

	for _, p := range asked {
		port := &api.PortConfig{
			Name: p.Name, Target: p.TargetPort, Published: p.PublishedPort,
			Protocol: cmp.Or(string(p.Protocol), "tcp"), Mode: cmp.Or(string(p.PublishMode), allocator.ModeIngress),
		}
		allocated := slices.IndexFunc(svc.Ports, func(newest *api.PortConfig) bool {
			return newest.Target == port.Target && newest.Protocol == port.Protocol && newest.Mode == port.Mode
		})
		if port.Published == 0 && allocated >= 0 {
			port.Published = svc.Ports[allocated].Published
		}
		ports = append(ports, port)
	}
	return ports
}

// movedPort is a published TCP port whose target differs between a task's revision and the newest.
type movedPort struct {
	published               uint32
	ownTarget, newestTarget uint32
}

// movedPorts returns those of a revision. The service may be nil.
func movedPorts(svc *store.Service, revision uint64) (moved []movedPort) {
	if svc == nil || slices.Equal(askedPorts(svc.Revs[revision]), askedPorts(svc.Spec)) {
		return nil
	}

	ownTargets := map[uint32]uint32{}
	for _, p := range portsOfRevision(svc, revision) {
		if p.Protocol == "tcp" {
			ownTargets[p.Published] = p.Target
		}
	}
	for _, p := range svc.Ports {
		own, matches := ownTargets[p.Published]
		onMesh := p.Protocol == "tcp" && p.Mode != allocator.ModeHost
		if onMesh && matches && own != p.Target {
			moved = append(moved, movedPort{published: p.Published, ownTarget: own, newestTarget: p.Target})
		}
	}
	return moved
}

// ownTargets returns the published ports that lead to the target of the task's own revision. A task that does not listen there gets the
// newest target, so the correction of a wrong one applies at once.
func (d *Dispatcher) ownTargets(svc *store.Service, t *store.Task) (ports []*api.PortConfig) {
	// A new leader sends its tables before it hears of any listener, and must not cut off the old tasks meanwhile.
	report := d.listeners.reports[t.ID]
	for _, p := range movedPorts(svc, t.Revision) {
		if report == nil || slices.Contains(report.Ports, p.ownTarget) {
			ports = append(ports, &api.PortConfig{Protocol: "tcp", Published: p.published, Target: p.ownTarget})
		}
	}
	return ports
}
