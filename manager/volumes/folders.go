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
	"skein/runtime/shellquote"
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

// IsEmptyFolder reports whether each node with a record of a path is up, and has reported an empty folder there. A write causes no report,
// so this is no reason to delete the folder or to let a task leave it.
func (c *Catalog) IsEmptyFolder(name string) bool {
	all := c.Copies(name)
	for _, cp := range all {
		isCurrent := c.State(cp) == volume.Ready && !cp.Unchecked && !c.isBehind(cp.Node)
		if !cp.EmptyFolder || !isCurrent {
			return false
		}
	}
	return len(all) > 0
}

// isOutsideProject reports whether a name is a path that no deploy has recorded as a project folder.
func (c *Catalog) isOutsideProject(name string) bool {
	return kindOf(name) == volume.Bind && !c.IsFolder(name)
}

// isLeftToOwner reports whether a name is a path that Skein can neither move nor restore.
func (c *Catalog) isLeftToOwner(name string) bool {
	return c.isOutsideProject(name) || slices.ContainsFunc(c.Copies(name), func(cp *Copy) bool { return cp.SingleFile })
}

// CheckInProject refuses a path that Skein neither copies nor replaces.
func (c *Catalog) CheckInProject(name string) error {
	if c.isOutsideProject(name) {
		return errkind.Invalid(`%.200s is not recorded as a project folder: if it is one, deploy its stack again; else copy it yourself, and run "skein volume adopt %.200s NODE"`, name, shellquote.Word(name))
	}
	return nil
}

// CheckFoldersMove refuses a move for what the records say of its folders. Their nodes know more reasons.
func (c *Catalog) CheckFoldersMove(m *api.VolumeMove) error {
	for _, name := range m.Volumes {
		if kindOf(name) != volume.Bind {
			continue
		}
		err := c.CheckInProject(name)
		if err != nil {
			return err
		}
		if there := c.On(name, m.ToNode); isForeignFolder(there, nil) {
			return foreignFolderError(there)
		}
		c.eachReplicaMoved(&api.VolumeMove{Volumes: []string{name}, FromNode: m.FromNode}, func(service string, slot uint64) {
			if stays := c.namedLeftBehind(m, service, slot); stays != "" {
				err = errkind.Conflict("%s.%d has %s beside %s there: move them with one command: %s", service, slot, stays, name, c.wholeMoveCommand(m))
			}
		})
		if err != nil {
			return err
		}
	}
	return c.checkInnerMove(m)
}

// isForeignFolder reports whether a node has files at a folder's path that are neither one of some copies nor a spare.
func isForeignFolder(here *Copy, copies []*Copy) bool {
	if !hasFiles(here) || here.Kind != volume.Bind || here.State == volume.Spare {
		return false
	}
	return here.Other || !slices.Contains(copies, here)
}

func foreignFolderError(cp *Copy) error {
	return errkind.Conflict("%s has files on node %s that are not recorded as this volume. If the nodes share a file system, as in a development cluster, "+
		"these are the live data: leave them, and use a named volume for data that must move. Otherwise move them away, or name another node", cp.Name, cp.Hostname)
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

// restartReaders is for a folder whose data is now in another directory, or on another node. A mount stays with the former one.
func (c *Catalog) restartReaders(cp *Copy) {
	if !c.IsFolder(cp.Name) {
		return
	}
	for _, t := range c.readersOf(cp) {
		c.stop(t.ID)
	}
}
