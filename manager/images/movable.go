package images

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
	"skein/scheduler"
)

// movable is a service whose tasks the cluster may start on another node when theirs fails.
type movable struct {
	images []imageName
	fits   func(*scheduler.Node) bool
	runsOn map[string]bool // by node
	// free is set if no local volume holds one of its tasks.
	free bool
	// diskNodes are the nodes that reach the cluster volumes of that task; nil if it has none.
	diskNodes []string
	// standbys are the nodes to which its other tasks can fail over.
	standbys []string
}

// groupKey identifies a volume group in the whole cluster.
type groupKey struct {
	stack string
	group volumes.Group
}

// readMovable lists the movable services, and the digests that they run. During an update these include the outgoing version.
func readMovable(tx store.ReadTx) (list []*movable, running map[string]bool) {
	catalog := volumes.Open(tx, placement.Fits)
	groupStandbys := map[groupKey][]string{}
	members := map[*movable]groupKey{}
	running = map[string]bool{}

	for _, svc := range tx.Services() {
		if !keepsRunning(svc.Spec) || previewstate.Includes(tx, svc.Spec) {
			continue
		}

		m := &movable{images: pinnedImages(svc.Spec), fits: placement.FitsFunc(svc.Spec), runsOn: map[string]bool{}}
		for revision := range m.readTasks(tx, catalog, svc) {
			for _, image := range pinnedImages(svc.Revs[revision]) {
				running[image.digest] = true
			}
		}
		list = append(list, m)

		if group := catalog.GroupOf(svc); group.Exists() {
			key := groupKey{svc.Spec.Labels[api.StackLabel], group}
			members[m] = key
			groupStandbys[key] = append(groupStandbys[key], m.standbys...)
		}
	}

	// A member without a volume of its own fails over with its group.
	for m, key := range members {
		m.standbys = groupStandbys[key]
	}
	return slices.DeleteFunc(list, func(m *movable) bool { return !m.free && len(m.standbys) == 0 }), running
}

// keepsRunning reports whether a service will need a task somewhere after a node has failed. A global service is on its nodes already.
func keepsRunning(spec *swarm.ServiceSpec) bool {
	if replicated := spec.Mode.Replicated; replicated != nil {
		return replicated.Replicas == nil || *replicated.Replicas > 0
	}
	return cronjob.Is(spec)
}

// pinnedImages leaves out a tag without a digest: a task asks the registry what that means, so a copy would not help it.
func pinnedImages(spec *swarm.ServiceSpec) (pinned []imageName) {
	for _, image := range api.ImagesOf(spec) {
		if name := parseName(image); name.digest != "" && name.repository != "" {
			pinned = append(pinned, name)
		}
	}
	return pinned
}

// readTasks notes where the tasks of a service are and where they could go. It returns the revisions in use.
func (m *movable) readTasks(tx store.ReadTx, catalog *volumes.Catalog, svc *store.Service) map[uint64]bool {
	revisions := map[uint64]bool{svc.Revision: true}
	var onePerNode []*store.Task
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.Live() && t.NodeID() != "" {
			revisions[t.Revision()] = true
			if !m.runsOn[t.NodeID()] {
				m.runsOn[t.NodeID()] = true
				onePerNode = append(onePerNode, &store.Task{ServiceID: svc.Id, Revision: t.Revision(), Slot: t.Slot(), NodeID: t.NodeID()})
			}
		}
		return true
	})

	// A cron job has no task between its runs, so its next one stands in.
	if len(onePerNode) == 0 {
		next := &store.Task{ServiceID: svc.Id, Revision: svc.Revision, Slot: 1}
		next.NodeID = catalog.Place(next).Node
		onePerNode = append(onePerNode, next)
	}

	for _, task := range onePerNode {
		if !m.free && !catalog.Stays(svc, task) {
			m.free = true
			m.diskNodes = placement.DiskPlace(tx, task).Nodes
		}
		for _, name := range catalog.HeldBy(svc, task) {
			if standby := catalog.On(name, task.NodeID).Standby; standby != "" {
				m.standbys = append(m.standbys, standby)
			}
		}
	}
	return revisions
}

// couldRun reports whether a node that is up runs the service, or would be given one of its tasks.
func (m *movable) couldRun(node *readyNode) bool {
	reachesData := m.free && (m.diskNodes == nil || slices.Contains(m.diskNodes, node.ID)) || slices.Contains(m.standbys, node.ID)
	takesTask := node.active && reachesData
	return (takesTask || m.runsOn[node.ID]) && m.fits(&node.Node)
}
