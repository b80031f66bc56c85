package volumes

import (
	"reflect"
	"slices"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// An anonymous volume that its service no longer mounts holds no task.

// Use describes the newest task that has started on an anonymous volume.
type Use struct {
	Created  int64
	Revision uint64 // 0: it is not known
}

func (c *Copy) noteUse(u Use) {
	if u.Created > c.LastUse.Created {
		c.LastUse = u
	}
}

// isAbandoned reports whether the present version of a service no longer mounts an anonymous volume. Managers do not know what an image
// declares, so the proof is a task of that version which has run without claiming the volume.
func (c *Catalog) isAbandoned(svc *store.Service, cp *Copy) bool {
	if isCovered(svc.Spec, cp.Name) {
		return true
	}

	since := c.lastUse(cp)
	return slices.ContainsFunc(cp.Users[svc.Name], func(slot uint64) bool { return c.hasRunSince(svc, slot, since) })
}

// hasRunSince reports whether a slot has run its service's present image and mounts, in a later task and another revision than a use.
func (c *Catalog) hasRunSince(svc *store.Service, slot uint64, since Use) bool {
	present := containerOf(svc.Spec)
	return slices.ContainsFunc(c.tx.TasksBySlot(svc.Id, slot, ""), func(t *store.Task) bool {
		ranLater := t.Started != 0 && t.Created > since.Created && t.Revision != since.Revision
		its := containerOf(svc.Revs[t.Revision])
		return ranLater && its.Image == present.Image && reflect.DeepEqual(its.Mounts, present.Mounts)
	})
}

// lacksLastUse reports whether tasks have had an anonymous volume, and no leader has noted which did last. Those before 0.10.0 did not.
func (c *Copy) lacksLastUse() bool {
	return c.Kind == volume.Unnamed && len(c.Users) > 0 && c.LastUse == Use{}
}

// lastUse returns the last use of a copy. Where that is not known, any task of its slot on its node may have had it. A task on another
// node has not, because its claim would have taken the slot away from this copy.
func (c *Catalog) lastUse(cp *Copy) Use {
	if !cp.lacksLastUse() {
		return cp.LastUse
	}
	return useByNewest(c.tasksBeside(cp))
}

// settleLastUse notes the missing last use of a copy whose node has just reported that no running task has it. So only the other tasks
// may have had it.
func (c *Catalog) settleLastUse(cp *Copy) {
	if !cp.lacksLastUse() || cp.State != volume.Ready {
		return
	}

	isRunning := func(t *store.Task) bool { return t.State == api.TaskRunning }
	cp.LastUse = useByNewest(slices.DeleteFunc(c.tasksBeside(cp), isRunning))
	c.put(cp)
}

// tasksBeside returns the tasks that the slots of a copy have, or have had, on its node.
func (c *Catalog) tasksBeside(cp *Copy) (tasks []*store.Task) {
	for _, svc := range c.Users(cp) {
		for _, slot := range cp.Users[svc.Name] {
			tasks = append(tasks, c.tx.TasksBySlot(svc.Id, slot, "")...)
		}
	}
	return slices.DeleteFunc(tasks, func(t *store.Task) bool { return t.NodeID != cp.Node })
}

// useByNewest returns a use that is as late as any of some tasks. It is never zero, which would stand for "not known".
func useByNewest(tasks []*store.Task) Use {
	use := Use{Created: 1}
	for _, t := range tasks {
		use.Created = max(use.Created, t.Created)
	}
	return use
}
