package volumes

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/memberstate"
)

// Group identifies the services of a stack whose tasks run on one node. The zero value is no group.
type Group struct {
	// label is the members' store.LabelVolumeGroup.
	label string
	// service is set instead if the group is the replicas of one service, which share a project folder or a path outside the project.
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

// replicasShareFolder reports whether all replicas that a service has or gets must write to one copy of a project folder, or of a path
// outside the project.
func (c *Catalog) replicasShareFolder(svc *store.Service) bool {
	sharesFolder := false
	for _, need := range c.needsToShare(svc) {
		shared := c.Shared(need.Name)

		// Nodes report nothing on a network file system. There the replicas see the same files wherever they run. A project folder is
		// taken for local until a task has shown otherwise, and any other path only once a node has said so.
		switch {
		case c.IsFolder(need.Name):
			sharesFolder = sharesFolder || len(shared) == 1 || !c.hasStarted(svc)
		case len(shared) == 1 && c.isOutsideData(svc, need):
			sharesFolder = sharesFolder || !c.alsoRunsOnShare(svc, shared[0])
		}
	}
	return sharesFolder
}

// AwaitsFirstReplica reports whether the first task of a service has yet to show if its replicas must run on one node. Only that task's
// node knows whether a path outside the project is on a local disk.
func (c *Catalog) AwaitsFirstReplica(svc *store.Service) bool {
	if isSingle(svc.Spec) {
		return false
	}

	hasOutsideData := slices.ContainsFunc(c.needsToShare(svc), func(n Need) bool { return c.isOutsideData(svc, n) })
	return hasOutsideData && !c.hasStarted(svc) && !c.grouped(svc)
}

// followsFirstReplica reports whether a path outside the project keeps the replicas of a service together, if it is on a local disk.
func (c *Catalog) followsFirstReplica(svc *store.Service, path string) bool {
	isThePath := func(n Need) bool { return n.Name == path && c.isOutsideData(svc, n) }
	return !isSingle(svc.Spec) && slices.ContainsFunc(c.needsToShare(svc), isThePath)
}

// needsToShare returns what the replicas of a service mount. It returns nothing if they are spread already, or on purpose.
func (c *Catalog) needsToShare(svc *store.Service) []Need {
	wantsOwnCopies := KeepsOwnCopies(svc.Spec) || SpreadsReplicas(svc.Spec)
	if wantsOwnCopies || svc.Job() || !project.ReadAsCompose(svc.Spec.Labels) {
		return nil
	}

	needs := NeedsIn(c.tx, svc, svc.Spec, 1)
	for _, need := range needs {
		shared := c.Shared(need.Name)
		if len(shared) > 1 {
			return nil // The data is split already, and only a person may choose a copy.
		}
		if len(shared) == 1 && c.isOnlyOfOthers(shared[0], svc) && !c.mayJoinOthers(svc, shared[0]) {
			return nil
		}
	}
	return needs
}

// mayJoinOthers reports whether a service goes to a copy that only other services use. Those that share a volume or a project folder get
// a label, unless the deploy has seen a reason to leave them apart. Paths outside the project give no label.
func (c *Catalog) mayJoinOthers(svc *store.Service, cp *Copy) bool {
	node := c.tx.Node(cp.Node)
	return c.isOutsideProject(cp.Name) && node != nil && c.fits(svc.Spec, node)
}

// isOutsideData reports whether a need is a path outside the project whose files all replicas of a service must see.
func (c *Catalog) isOutsideData(svc *store.Service, need Need) bool {
	// A template gives each replica or node its own path, and the members of a set must not run on one node.
	if !c.isOutsideProject(need.Name) || volume.IsTemplate(need.source) || memberstate.IsMember(svc) {
		return false
	}

	return slices.ContainsFunc(containerOf(svc.Spec).Mounts, func(m mount.Mount) bool {
		storage := volume.StorageOf(m)
		return storage.DataPath() == need.Name && !IsDispensable(svc.Spec, storage, m.Target)
	})
}

// alsoRunsOnShare reports whether a replica has run with the path of a copy on a node that has no record of it. There the path is a
// network file system, which the copy's node may be exporting.
func (c *Catalog) alsoRunsOnShare(svc *store.Service, cp *Copy) bool {
	return slices.ContainsFunc(c.tx.TasksByService(svc.Id), func(t *store.Task) bool {
		if t.Started == 0 || slices.Contains(cp.Users[svc.Name], t.Slot) || c.On(cp.Name, t.NodeID) != nil {
			return false
		}

		// On a node that is lost or drained, a person may have dropped the record.
		hasPath := slices.ContainsFunc(NeedsIn(c.tx, svc, svc.Revs[t.Revision], t.Slot), func(n Need) bool { return n.Name == cp.Name })
		return hasPath && takesTasks(c.tx.Node(t.NodeID))
	})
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
