package volumes

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// folders has a document for each path that a deploy has bound as a writable folder of its project. Like the data, it outlives its stack.
const folders store.Collection[folder] = "volume-folders"

type folder struct{ Path, Stack string }

// RecordFolder returns the change that makes a path of the nodes a volume of a stack.
func RecordFolder(stack, path string) *api.Change {
	return folders.Put(prefixOf(path), folder{Path: path, Stack: stack})
}

// IsFolder reports whether a name is the path of a project folder. Any other bind is its owner's business.
func (c *Catalog) IsFolder(name string) bool {
	return c.tx.Document(folders.ID(prefixOf(name))) != nil
}

// isForeignFolder reports whether a node has files at a folder's path that are neither one of some copies nor a spare.
func isForeignFolder(here *Copy, copies []*Copy) bool {
	if !hasFiles(here) || here.Kind != volume.Bind || here.State == volume.Spare {
		return false
	}
	return here.Other || !slices.Contains(copies, here)
}

func foreignFolderError(cp *Copy) error {
	return errkind.Conflict("%s has files on node %s that are not recorded as this volume: move them away, or name another node", cp.Name, cp.Hostname)
}

// readersOf returns the tasks on a folder's node that bind it, or a part of it, read-only. They claim no data, so tasksOn does not know them.
func (c *Catalog) readersOf(cp *Copy) (readers []*store.Task) {
	reads := func(m mount.Mount) bool {
		return m.Type == mount.TypeBind && m.ReadOnly && strings.HasPrefix(path.Clean(m.Source)+"/", cp.Name+"/")
	}
	for _, t := range c.tx.TasksByNode(cp.Node) {
		svc := c.tx.Service(t.ServiceID)
		if svc == nil || !t.Live() || t.Desired > api.TaskRunning {
			continue
		}
		spec := svc.Revs[t.Revision]
		if spec != nil && spec.TaskTemplate.ContainerSpec != nil && slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, reads) {
			readers = append(readers, t)
		}
	}
	return readers
}

// restartReaders follows a rename at a folder's path: a mount stays with the directory that was there before.
func (c *Catalog) restartReaders(cp *Copy) {
	for _, t := range c.readersOf(cp) {
		c.stop(t.ID)
	}
}
