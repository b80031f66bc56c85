package volumes

import (
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// IsWorthSaving reports whether a copy has data of a service. Caches have none, nor have copies that were last reported as unwritten.
func (c *Catalog) IsWorthSaving(svc *store.Service, cp *Copy) bool {
	if cp.Unwritten || !cp.counts() || hasInitScripts(svc, cp) {
		return false
	}
	if cp.Kind != volume.Unnamed {
		return true
	}
	// Nothing waits for the volume of a slot that was scaled away, so its loss must not fail backups for ever.
	isOfSlot := func(t *store.Task) bool { return t.Slot == cp.SlotOf(svc) }
	if cp.SlotOf(svc) > 1 && c.State(cp) != volume.Ready && !slices.ContainsFunc(c.tx.TasksByService(svc.Id), isOfSlot) {
		return false
	}
	return !isCache(svc.Spec, cp) && !c.isAbandoned(svc, cp)
}

// hasInitScripts reports whether a copy is the folder that a database reads at its first start. People seldom mount it read-only, and
// its restore must not be tied to that of the database.
func hasInitScripts(svc *store.Service, cp *Copy) bool {
	for _, m := range containerOf(svc.Spec).Mounts {
		if cp.Kind == volume.Bind && volume.StorageOf(m).CopyName() == cp.Name {
			return project.Within(m.Target, "/docker-entrypoint-initdb.d")
		}
	}
	return false
}
