package volumes

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// What a single replica has written to an anonymous volume keeps its service from getting more replicas by accident, and stays
// protected when it does get them.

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

// isAlwaysSingle reports whether a service has never had a second replica. One that has had several has been accepted with them.
func (c *Catalog) isAlwaysSingle(spec *swarm.ServiceSpec) bool {
	svc := c.tx.ServiceByName(spec.Name)
	if _, hasOwnRule := c.replicatedServerIn(spec); svc == nil || !isSingle(spec) || hasOwnRule {
		return false
	}

	for _, earlier := range svc.Revs {
		if !isSingle(earlier) {
			return false
		}
	}

	// Old revisions are forgotten, but the volumes of other slots stay.
	slot := c.onlySlot(spec.Name)
	return !slices.ContainsFunc(c.Unnamed(spec), func(cp *Copy) bool { return !slices.Contains(cp.Users[spec.Name], slot) })
}

// GetsSeveralReplicas reports whether a change lets a service with at most one replica have more, if only by autoscaling.
func GetsSeveralReplicas(before, next *swarm.ServiceSpec) bool {
	return isSingle(before) && !isSingle(next)
}

// SplitBy returns the anonymous volumes whose files the first further replicas of a service would not have.
func (f Footprint) SplitBy(next *swarm.ServiceSpec) (split []Written) {
	if !f.isAlwaysSingle || isSingle(next) || next.Labels[memberset.Label] != "" {
		return nil
	}

	for _, w := range f.Written {
		if w.storage.Kind == volume.StorageAnonymous && !sharesDataWithin(next, w.target) {
			split = append(split, w)
		}
	}
	return split
}

// sharesDataWithin reports whether replicas share a volume or folder at a path or below it. The files around that one are then taken to
// be the app's code, as when WordPress copies itself to /var/www/html and has a named wp-content there.
func sharesDataWithin(spec *swarm.ServiceSpec, target string) bool {
	for _, m := range containerOf(spec).Mounts {
		isShared := isSharedAndWritable(m) && !IsDispensable(spec, volume.StorageOf(m), m.Target)
		if isShared && project.Within(path.Clean(m.Target), target) {
			return true
		}
	}
	return false
}

// SplitRisk returns the risk of scaling a service up, if nodes have found files in one of the volumes of SplitBy.
func SplitRisk(service string, split []Written, added AddedFiles) (_ project.Risk, found bool) {
	for _, w := range split {
		examples := added.Quote(w)
		if examples == "" {
			continue
		}

		return project.Risk{
			Name: service,
			Cause: fmt.Sprintf("the replicas of %s would not share the files in %s, such as %s, because each gets its own anonymous volume there",
				service, w.Path, examples),
			Fix: fmt.Sprintf(`First deploy one replica with a named volume at that path, such as "data:%s". The files go along`, w.Path),
		}, true
	}
	return project.Risk{}, false
}
