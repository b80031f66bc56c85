package volumes

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/store"
)

// Group identifies the services of a stack whose tasks run on one node. The zero value is no group.
type Group struct {
	// label is the members' store.LabelVolumeGroup.
	label string
	// service is set instead if the group is the replicas of one service, which share a project folder.
	service string
}

// GroupOf returns the volume group of a service. A deploy labels the groups that its file shows. A service that gets its further replicas
// in another way has no label, and giving it one would make its unchanged file a change.
func (c *Catalog) GroupOf(svc *store.Service) Group {
	if hasGroupLabel(svc) {
		return Group{label: svc.Spec.Labels[store.LabelVolumeGroup]}
	}
	if !isSingle(svc.Spec) && c.replicasShareFolder(svc) {
		return Group{service: svc.Name}
	}
	return Group{}
}

// Exists reports whether g is a group.
func (g Group) Exists() bool { return g != Group{} }

// Name is what messages call the group.
func (g Group) Name() string { return cmp.Or(g.label, g.service) }

// Has reports whether a service of the group's stack is a member.
func (g Group) Has(svc *store.Service) bool {
	if g.label != "" {
		return svc.Spec.Labels[store.LabelVolumeGroup] == g.label
	}
	return svc.Name == g.service
}

func (c *Catalog) grouped(svc *store.Service) bool { return c.GroupOf(svc).Exists() }

func hasGroupLabel(svc *store.Service) bool { return svc.Spec.Labels[store.LabelVolumeGroup] != "" }

// replicasShareFolder reports whether all replicas that a service has or gets must write to one copy of a project folder.
func (c *Catalog) replicasShareFolder(svc *store.Service) bool {
	wantsOwnCopies := KeepsOwnCopies(svc.Spec) || SpreadsReplicas(svc.Spec)
	if wantsOwnCopies || svc.Job() || !project.ReadAsCompose(svc.Spec.Labels) {
		return false
	}

	sharesFolder := false
	for _, need := range NeedsIn(c.tx, svc, svc.Spec, 1) {
		shared := c.Shared(need.Name)
		if len(shared) > 1 {
			return false // The data is split already, and only a person may choose a copy.
		}
		if len(shared) == 1 && c.isOnlyOfOthers(shared[0], svc) {
			return false // The deploy has left these services apart, so this one may not be allowed on that node.
		}

		// Nodes report no folder on a network file system. There the replicas see the same files wherever they run.
		if c.IsFolder(need.Name) && (len(shared) == 1 || !c.hasStarted(svc)) {
			sharesFolder = true
		}
	}
	return sharesFolder
}

// isOnlyOfOthers reports whether services use a copy, and svc is not among them.
func (c *Catalog) isOnlyOfOthers(cp *Copy, svc *store.Service) bool {
	return len(cp.Users[svc.Name]) == 0 && len(c.Users(cp)) > 0
}

func (c *Catalog) hasStarted(svc *store.Service) bool {
	started, known := c.started[svc.Id]
	if !known {
		started = slices.ContainsFunc(c.tx.TasksByService(svc.Id), func(t *store.Task) bool { return t.Started != 0 })
		c.started[svc.Id] = started
	}
	return started
}

// SpreadsReplicas reports whether the placement or a host port of a service asks for its replicas to run on several nodes.
func SpreadsReplicas(spec *swarm.ServiceSpec) bool {
	if p := spec.TaskTemplate.Placement; p != nil && (p.MaxReplicas > 0 || len(p.Preferences) > 0) {
		return true
	}
	return spec.EndpointSpec != nil && slices.ContainsFunc(spec.EndpointSpec.Ports, func(port swarm.PortConfig) bool {
		return port.PublishMode == swarm.PortConfigPublishModeHost && port.PublishedPort != 0
	})
}
