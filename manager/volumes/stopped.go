package volumes

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// waitsOfStopped returns the volumes that a service of a stopped stack would wait for if it were started now.
func (c *Catalog) waitsOfStopped(svc *store.Service) (waits []Wait) {
	outOfReach := []volume.State{volume.Away, volume.Lost, volume.Missing, volume.Conflict}

	for _, slot := range c.slotsToResume(svc) {
		for _, need := range c.needsOf(svc, svc.Spec, slot) {
			for _, cp := range c.holding(svc, c.Data(need.Name)) {
				blocksSlot := slices.Contains(cp.Users[svc.Name], slot) && slices.Contains(outOfReach, c.State(cp))
				isListed := slices.ContainsFunc(waits, func(w Wait) bool { return w.Volume == cp.Name })
				if blocksSlot && !isListed {
					waits = append(waits, Wait{Service: svc, Volume: cp.Name, Why: c.Why(cp), Stopped: true})
				}
			}
		}
	}
	return waits
}

// slotsToResume returns the slots that get a task at the start of a stopped service. Jobs and global services have none.
func (c *Catalog) slotsToResume(svc *store.Service) (slots []uint64) {
	mode := svc.Spec.Mode.Replicated
	if mode == nil {
		return nil
	}

	replicas := uint64(1)
	if mode.Replicas != nil {
		replicas = *mode.Replicas
	}

	taken := map[uint64]bool{}
	take := func(slot uint64) {
		if !taken[slot] && uint64(len(slots)) < replicas {
			taken[slot] = true
			slots = append(slots, slot)
		}
	}

	for _, t := range c.tx.TasksByService(svc.Id) {
		if t.Desired < api.TaskRemove {
			take(t.Slot)
		}
	}

	// The ended tasks of a slot may have been deleted.
	for i := range replicas {
		take(i + 1)
	}

	slices.Sort(slots)
	return slots
}
