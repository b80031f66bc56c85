package standbys

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/volumes"
)

// outage is what the leader has found out about the leases of a primary's node that is marked down.
type outage struct {
	Node string
	// Since is when it was marked down, which tells this outage from its next one.
	Since int64
	// WritesEnded is when its leases had certainly run out. It is zero while they may still be renewed.
	WritesEnded time.Time `json:",omitzero"`
	// WaitUntil delays the automatic failover after a start of the whole cluster.
	WaitUntil time.Time `json:",omitzero"`
}

// updated returns the outage with what a new look at the leases adds.
func (o outage) updated(expiry leases.Expiry, lastSnapshot, now time.Time) outage {
	// A task that its lease has ended starts again only when its node is back, so the first known end stays true.
	if o.WritesEnded.IsZero() && !expiry.At.After(now) {
		o.WritesEnded = expiry.At.UTC()
	}
	if o.WaitUntil.IsZero() {
		o.WaitUntil = bootDeadline(expiry.ClusterStarted, lastSnapshot, now)
	}
	return o
}

func (s *volumeSet) isOngoing(o outage) bool {
	n := s.tx.Node(o.Node)
	return n != nil && !s.isUp(o.Node) && n.Status.GetSince() == o.Since
}

// outageOf returns what is known of the present outage of the source's node.
func (s *volumeSet) outageOf(source primary) outage {
	if known := s.records[source[0].Name].Outage; known.Node == source.nodeID() && s.isOngoing(known) {
		return known
	}
	return outage{Node: source.nodeID(), Since: s.tx.Node(source.nodeID()).GetStatus().GetSince()}
}

// leaseOf returns the longest lease that the source's node keeps, and 0 unless it keeps one for each volume.
func (s *volumeSet) leaseOf(source primary) (longest time.Duration) {
	for _, cp := range source {
		lease := leases.InForce(s.tx, cp.Node, cp.Name)
		if lease == 0 {
			return 0
		}
		longest = max(longest, lease)
	}
	return longest
}

// writesUntil returns until when the source may take writes, if a failover begins now. That a node was marked down says nothing of that: it
// may only be cut off from the managers. Without a lease it may be writing now. With one it may write until that runs out, and its witness
// may have renewed it just now.
func (s *volumeSet) writesUntil(source primary, now time.Time) time.Time {
	if s.hasFailedDisk(source) {
		return s.failedDiskWritesUntil(source, now)
	}
	if s.isUp(source.nodeID()) {
		return now
	}
	if ended := s.outageOf(source).WritesEnded; !ended.IsZero() {
		return ended
	}
	return now.Add(s.leaseOf(source))
}

// lossBetween returns the span of writes that a standby copy lacks.
func lossBetween(snapshot, writesUntil time.Time) time.Duration {
	return max(0, writesUntil.Sub(snapshot))
}

// manualFailoverReason returns why a person must decide on a failover, "" if nobody needs to.
func (s *volumeSet) manualFailoverReason(source primary, writesUntil time.Time) string {
	last, covered := s.newestSnapshot(source)
	standby := s.tx.Node(last.Node)
	if standby == nil {
		return "it has no standby copy"
	}
	if s.isHeld() {
		return feature.HeldAdvice
	}
	if why := s.whyTooOld(source.nodeID()); why != "" {
		return why
	}
	if slices.ContainsFunc(source, func(cp *volumes.Copy) bool { return cp.State == volume.Conflict }) {
		return "it is not known which copy is the newest"
	}
	if missing := firstUncovered(source, covered); missing != "" {
		return fmt.Sprintf("volume %s, which its services need too, has no standby copy yet", missing)
	}
	if path := s.bindWithData(); path != "" {
		return bindAdvice(path)
	}
	if why := s.unfitReason(standby, source); why != "" {
		return fmt.Sprintf("node %s, which has the standby copy, %s", standby.Hostname, why)
	}
	if s.hasFailedDisk(source) && standby.Conditions().PreventStarts() {
		return fmt.Sprintf("node %s, which has the standby copy, cannot start tasks: %s", standby.Hostname, standby.Conditions())
	}
	if s.tx.Node(source.nodeID()).GetAvailability() == "drain" && !s.hasFailedDisk(source) {
		return fmt.Sprintf("node %s is drained, so it is expected back with all writes", source.hostname())
	}
	if s.leaseOf(source) == 0 {
		return fmt.Sprintf("node %s has no lease for it, and may still be writing: switch that machine off first", source.hostname())
	}
	if loss := lossBetween(last.Time, writesUntil); s.policy != nil && loss > s.policy.MaxLoss {
		return fmt.Sprintf("the standby copy is from %s, so up to %v of writes would be lost, and max-loss is %v",
			formatTime(last.Time), volume.RoundLoss(loss), s.policy.MaxLoss)
	}
	return ""
}

// firstUncovered returns a volume of the source that a snapshot lacks, "" if it has all.
func firstUncovered(source, covered primary) string {
	for _, cp := range source {
		if !slices.Contains(covered, cp) {
			return cp.Name
		}
	}
	return ""
}

// hasVanished reports whether a node that is up has lost all volumes of the source, as with an unmounted disk. Other data under one of the
// names means that a person is restoring it.
func (s *volumeSet) hasVanished(source primary) bool {
	for _, cp := range source {
		if cp.State != volume.Missing || cp.Other {
			return false
		}
	}
	return s.isUp(source.nodeID())
}
