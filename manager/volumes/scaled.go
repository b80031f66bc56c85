package volumes

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// What a single replica has written to an anonymous volume stays protected when its service gets more replicas.

// markIfHoldingSingle sets HeldSingle. That happens while the replica is still alone, so no way of scaling up needs a step for it.
func (c *Catalog) markIfHoldingSingle(cp *Copy) {
	isCandidate := cp.Kind == volume.Unnamed && cp.Written && !cp.HeldSingle
	if !isCandidate {
		return
	}

	for _, svc := range c.Users(cp) {
		if c.holds(svc, cp) && c.isAlone(svc, cp.SlotOf(svc)) {
			cp.HeldSingle = true
			c.put(cp)
		}
	}
}

// isAlone tells the slot of a single replica from those that a scale-down has removed, or is about to.
func (c *Catalog) isAlone(svc *store.Service, slot uint64) bool {
	if adjusted.Replicas(c.tx, svc) == 0 {
		// Only its volumes show how many replicas a stopped service had.
		return !slices.ContainsFunc(c.Unnamed(svc.Spec), func(cp *Copy) bool { return cp.SlotOf(svc) != slot })
	}

	existing := c.slotsOf(svc).exist
	return len(existing) == 1 && existing[slot]
}

// markVolumesOfSingle calls markIfHoldingSingle for the volumes of a service, up to the bound of a transaction.
func (c *Catalog) markVolumesOfSingle(svc *store.Service) {
	if !WaitsForAnonymous(svc.Spec) || len(c.changed) >= maxChanged {
		return
	}

	_ = store.Try(func() { // A record that does not decode must not hold up the others. Lists report it.
		for _, cp := range c.Unnamed(svc.Spec) {
			c.markIfHoldingSingle(cp)
		}
	})
}

// HoldingSinceSingle returns the anonymous volumes that have held the only replica of a service, and still hold that slot.
func (c *Catalog) HoldingSinceSingle(svc *store.Service) []*Copy {
	return slices.DeleteFunc(c.Unnamed(svc.Spec), func(cp *Copy) bool { return !cp.HeldSingle || !c.holds(svc, cp) })
}

// ScaleUpWarnings names the files of a single replica that the further ones of the next spec will not have.
func ScaleUpWarnings(tx store.ReadTx, svc *store.Service, next *swarm.ServiceSpec) (warnings []string) {
	if !isSingle(svc.Spec) || isSingle(next) {
		return nil
	}

	c := Open(tx, nil)
	for _, cp := range c.HoldingSinceSingle(svc) {
		if !isCovered(next, cp.Name) {
			warnings = append(warnings, fmt.Sprintf("the replicas of %s will not share the files in %s, since each has its own anonymous volume. "+
				"To share them, go back to one replica, then deploy a named volume at that path, and only then scale up", svc.Name, cp.PathIn(svc.Spec)))
		}
	}
	return warnings
}
