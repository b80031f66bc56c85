package volumes

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// A single replica waits for a writable folder below /etc, such as /etc/letsencrypt. Specs do not tell such a folder from a file, so it
// is a need only once it has a record, and decides neither the order of updates nor canaries. No task claims it: the leader has the node
// of a running task look at it, as for a bound folder.

// pathsBelowEtc returns those that the tasks of a spec, which may be nil, may keep files in.
func pathsBelowEtc(spec *swarm.ServiceSpec) (paths []string) {
	for _, m := range containerOf(spec).Mounts {
		if storage := volume.StorageOf(m); storage.WritesBelowEtc() && !slices.Contains(paths, storage.Path) {
			paths = append(paths, storage.Path)
		}
	}
	return paths
}

// etcFoldersOf returns the recorded folders of a slot that runs some revision of a service. It keeps them when the service gets more
// replicas. A single replica has those of any earlier slot, and a one-off command those of its service.
func (c *Catalog) etcFoldersOf(service, revision *swarm.ServiceSpec, slot uint64) (needs []Need) {
	owner := service.Name
	if oneoff.Is(service) {
		owner = service.Labels[oneoff.Label]
	}
	isOwn := func(cp *Copy) bool {
		slots := cp.Users[owner]
		return slices.Contains(slots, slot) || len(slots) > 0 && isSingle(service)
	}

	for _, path := range pathsBelowEtc(revision) {
		if slices.ContainsFunc(c.Data(path), isOwn) {
			needs = append(needs, Need{Name: path, Kind: volume.Bind, Writes: true, source: path})
		}
	}
	return needs
}

// WaitsForEtcFolder reports whether such a folder holds the first replica of a service.
func (c *Catalog) WaitsForEtcFolder(svc *store.Service) bool {
	return !roams(svc) && len(c.etcFoldersOf(svc.Spec, svc.Spec, 1)) > 0
}

// unrecordedEtcUses returns the paths below /etc that a single replica runs with, and that its slot has no record of on that node.
func (c *Catalog) unrecordedEtcUses(svc *store.Service) (uses []FolderUse) {
	isSingleReplica := svc.Spec.Mode.Replicated != nil && isSingle(svc.Spec)
	if !isSingleReplica || len(pathsBelowEtc(svc.Spec)) == 0 {
		return nil
	}

	for _, t := range c.tx.TasksByService(svc.Id) {
		// The tasks of a node that is too old keep running, but it would report single files too, and never forget them.
		isNodeCurrent := c.tx.Node(t.NodeID).GetFeatureLevel() >= api.MinLevel
		newest, _ := c.tx.NewestTask(svc.Id, t.Slot, "")
		if !isNodeCurrent || t.State != api.TaskRunning || t.Desired != api.TaskRunning || newest.ID() != t.ID {
			continue
		}

		for _, path := range pathsBelowEtc(svc.Revs[t.Revision]) {
			cp := c.On(path, t.NodeID)
			isRecorded := cp != nil && cp.State != volume.New && slices.Contains(cp.Users[svc.Name], t.Slot)
			if !isRecorded {
				uses = append(uses, FolderUse{Task: t.ID, Node: t.NodeID, Folder: path})
			}
		}
	}
	return uses
}
