package standbys

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/instant"
)

// The node's condition DISK_FAILED causes no failover. It is about the state directory, and a volume may lie on another disk.

func (s *volumeSet) isOnFailedDisk(cp *volumes.Copy) bool {
	return !leases.DiskFailedAt(s.tx, cp.Node, cp.Name).IsZero()
}

// hasFailedDisk reports whether a node that is up says that the disk of one of the source's volumes has failed.
func (s *volumeSet) hasFailedDisk(source primary) bool {
	return slices.ContainsFunc(source, s.isOnFailedDisk) && s.isUp(source.nodeID())
}

// isUnreadable reports whether a copy is missing because its failed disk cannot even be read.
func (s *volumeSet) isUnreadable(cp *volumes.Copy) bool {
	return cp.State == volume.Missing && !cp.Other && s.isOnFailedDisk(cp)
}

func hasDiskCondition(n *store.Node) bool {
	return n.Conditions().Has(api.NodeCondition_DISK_FULL, api.NodeCondition_DISK_STALLED, api.NodeCondition_DISK_FAILED)
}

// hasBadDisk reports whether a node should get the standby copy only if no other can.
func (s *volumeSet) hasBadDisk(n *store.Node, source primary) bool {
	last := s.records[source[0].Name].Failover
	hasLostVolume := last != nil && last.DiskFailed && last.From == n.Id
	return hasLostVolume || hasDiskCondition(n)
}

// failedDiskWritesUntil is writesUntil for a source with a failed disk. That has taken no write since it was reported. A volume on another
// disk takes writes until its lease has ended.
func (s *volumeSet) failedDiskWritesUntil(source primary, now time.Time) (until time.Time) {
	for _, cp := range source {
		if !s.isOnFailedDisk(cp) {
			return now.Add(s.leaseOf(source))
		}
		until = instant.Latest(until, leases.DiskFailedAt(s.tx, cp.Node, cp.Name))
	}
	return until
}

// failOverUnlessRepaired gives up as soon as the disk works again. The next job then replaces the revoked leases, so a writer that has
// survived is not killed.
func (s *Server) failOverUnlessRepaired(ctx context.Context, source primary) error {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	isRepaired := func(tx store.ReadTx) bool {
		set := indexSlots(tx).setOf(source[0].Name)
		// The handover deletes the leases, and with them what they say of the disk.
		return set.leaseOf(source) > 0 && !slices.ContainsFunc(source, set.isOnFailedDisk)
	}
	go func() {
		if feature.Await(attempt, s.env.Store, isRepaired, store.KindDocument) == nil {
			cancel()
		}
	}()
	err := s.failOverAutomatically(attempt, source)
	if attempt.Err() != nil {
		return ctx.Err()
	}
	return err
}
