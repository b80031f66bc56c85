package volumes

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// A bound folder is the folder of a volume with o=bind. It counts as a bind of that path, except that nobody creates it.

// freeServices has a document, by service id, for each service that ran on several nodes before its bound folders had records. Its owner
// has seen to the files there, so an upgrade must not end its failover.
const freeServices store.Collection[freeService] = "volume-free-services"

type freeService struct{ Folders []string }

func countsAsBind(tx store.ReadTx, svc *store.Service, folder string) bool {
	return !slices.Contains(freeServices.Get(tx, svc.Id).Value.Folders, folder)
}

// hasBoundFolder reports whether one of some specs, which may be nil, has a path as a bound folder.
func hasBoundFolder(specs []*swarm.ServiceSpec, path string) bool {
	binds := func(m mount.Mount) bool { return volume.BoundFolder(m) == path }
	return slices.ContainsFunc(specs, func(spec *swarm.ServiceSpec) bool { return slices.ContainsFunc(containerOf(spec).Mounts, binds) })
}

// boundFoldersOf returns those of a task that count as binds.
func (c *Catalog) boundFoldersOf(svc *store.Service, t *store.Task) (paths []string) {
	for _, need := range NeedsIn(c.tx, svc, svc.Revs[t.Revision], t.Slot) {
		if need.BoundFolder {
			paths = append(paths, need.Name)
		}
	}
	return paths
}

// boundFoldersToRecord is boundFoldersOf for whoever is about to record a task. It frees the service first if that is due, since a
// single record would hide that it ran without any.
func (c *Catalog) boundFoldersToRecord(svc *store.Service, t *store.Task) (paths []string) {
	var freed []string
	for _, folder := range c.boundFoldersOf(svc, t) {
		if c.isSpreadWithoutRecord(svc, folder) {
			freed = append(freed, folder)
		} else {
			paths = append(paths, folder)
		}
	}

	if len(freed) > 0 {
		earlier := freeServices.Get(c.tx, svc.Id).Value.Folders
		c.more = append(c.more, freeServices.Put(svc.Id, freeService{Folders: slices.Concat(earlier, freed)}))
	}
	return paths
}

func (c *Catalog) isSpreadWithoutRecord(svc *store.Service, folder string) bool {
	isRecorded := slices.ContainsFunc(c.Copies(folder), func(cp *Copy) bool { return len(cp.Users[svc.Name]) > 0 })
	if isRecorded || isSingle(svc.Spec) {
		return false
	}

	nodes := map[string]bool{}
	for _, t := range c.tx.TasksByService(svc.Id) {
		if t.State == api.TaskRunning && slices.Contains(c.boundFoldersOf(svc, t), folder) {
			nodes[t.NodeID] = true
		}
	}
	return len(nodes) > 1
}

// forgetFreeServices drops the documents of those that were removed.
func (c *Catalog) forgetFreeServices() {
	for _, id := range freeServices.Names(c.tx, "") {
		if c.tx.Service(id) == nil {
			c.more = append(c.more, freeServices.Delete(id))
		}
	}
}

// FolderUse says that a task has a bound folder, or a path below /etc, on a node.
type FolderUse struct{ Task, Node, Folder string }

// UnrecordedUses returns the bound folders of running tasks that have no record. Such a task has started under a release that
// recorded none, or its folder is on a network file system. It also returns those below /etc.
func (c *Catalog) UnrecordedUses() (uses []FolderUse) {
	bindsFolder := func(m mount.Mount) bool { return volume.BoundFolder(m) != "" }
	for _, svc := range c.tx.Services() {
		uses = append(uses, c.unrecordedEtcUses(svc)...)
		if !slices.ContainsFunc(containerOf(svc.Spec).Mounts, bindsFolder) {
			continue
		}

		for _, t := range c.tx.TasksByService(svc.Id) {
			if t.State != api.TaskRunning || t.Desired != api.TaskRunning {
				continue
			}
			for _, folder := range c.boundFoldersOf(svc, t) {
				if !c.isUseRecorded(svc, t, folder) {
					uses = append(uses, FolderUse{Task: t.ID, Node: t.NodeID, Folder: folder})
				}
			}
		}
	}
	return uses
}

// isUseRecorded also accepts a copy on another node. A person may just have chosen that one, and only a claim may overrule it.
func (c *Catalog) isUseRecorded(svc *store.Service, t *store.Task, folder string) bool {
	if t.Slot == 0 { // A global service has this slot on every node.
		cp := c.On(folder, t.NodeID)
		return cp != nil && len(cp.Users[svc.Name]) > 0
	}
	return slices.ContainsFunc(c.Copies(folder), func(cp *Copy) bool { return slices.Contains(cp.Users[svc.Name], t.Slot) })
}

// NeedsRecord reports whether a use still lacks one. It frees a service that runs on several nodes instead.
func (c *Catalog) NeedsRecord(use FolderUse) bool {
	svc, t := c.serviceAndTask(use.Task)
	switch {
	case svc == nil:
		return false
	case volume.IsBelowEtc(use.Folder):
		return slices.Contains(c.unrecordedEtcUses(svc), use)
	}
	return slices.Contains(c.boundFoldersToRecord(svc, t), use.Folder) && !c.isUseRecorded(svc, t, use.Folder)
}

// RecordUse gives the slot of a task the folder that a node has reported. If the task is on another node, it ends, and the next one
// starts there. RecordUse reports whether there was such a folder to give.
func (c *Catalog) RecordUse(use FolderUse) bool {
	cp := c.On(use.Folder, use.Node)
	if cp == nil || cp.State != volume.Ready || !c.NeedsRecord(use) {
		return false
	}

	svc, t := c.serviceAndTask(use.Task)
	cp.Empty = false
	c.bind(cp, svc, t)
	if t.NodeID != use.Node {
		c.stop(t.ID)
	}
	return true
}

// serviceAndTask returns no service if either is gone.
func (c *Catalog) serviceAndTask(taskID string) (*store.Service, *store.Task) {
	t := c.tx.Task(taskID)
	if t == nil {
		return nil, nil
	}
	return c.tx.Service(t.ServiceID), t
}

// missingFolder returns one of a task's bound folders that its node lacks, nil if it has them all.
func (c *Catalog) missingFolder(svc *store.Service, t *store.Task, boundFolders []string, found []*volumepb.Found) *volumepb.MissingFolder {
	i := slices.IndexFunc(found, func(f *volumepb.Found) bool { return f.Absent && slices.Contains(boundFolders, f.Name) })
	if i < 0 {
		return nil
	}
	path := found[i].Name
	host := c.tx.Node(t.NodeID).GetHostname()

	elsewhere := slices.DeleteFunc(c.Data(path), func(cp *Copy) bool { return cp.Node == t.NodeID })
	if len(elsewhere) == 0 || KeepsOwnCopies(svc.Spec) {
		return &volumepb.MissingFolder{Path: path, CreateOn: host}
	}

	// A volume group would wait until a person has chosen one of several copies.
	setting := "the constraint node.hostname!=" + host
	if len(elsewhere) == 1 {
		setting = "the label " + store.LabelVolumeGroup + "=" + svc.Name
	}
	return &volumepb.MissingFolder{
		Path:     path,
		CreateOn: elsewhere[0].Hostname,
		Advice:   fmt.Sprintf("its data is on %s. To keep the replicas there, give the service %s", c.hosts(elsewhere), setting),
	}
}

// MayBeginOn reports whether a task could as well use a bound folder on another node: the folder has data nowhere, and nothing else
// decides where the task runs.
func (c *Catalog) MayBeginOn(use FolderUse) bool {
	svc, t := c.serviceAndTask(use.Task)
	if svc == nil || t.Slot == 0 || roams(svc) || c.grouped(svc) {
		return false
	}

	node := c.tx.Node(use.Node)
	isElsewhere := func(cp *Copy) bool { return cp.Node != use.Node }
	if !takesTasks(node) || !c.fits(svc.Revs[t.Revision], node) || slices.ContainsFunc(c.Data(use.Folder), isElsewhere) {
		return false
	}
	if len(c.inUse(c.Data(use.Folder))) > 0 {
		return false // Further replicas go wherever the scheduler sends them.
	}

	place := c.Place(t)
	return place.Wait == "" && (place.Node == "" || place.Node == use.Node)
}
