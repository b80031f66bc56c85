package standbys

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/feature/data/leases"
	"skein/manager/volumes"
)

// tidy makes the records say what is true while no job runs, and returns the changes of leases that go with that.
func (s *volumeSet) tidy(now time.Time) (changes []*api.Change) {
	s.markUnwanted()
	s.retireReplaced()
	source, _ := s.primary() // Without a primary there is no lease.
	for _, name := range s.names {
		s.tidyRecord(name)
		s.tidyFailovers(name, now)
		changes = append(changes, s.tidyLease(name, source)...)
	}
	return changes
}

func (s *volumeSet) tidyRecord(name string) {
	r := s.records[name]
	for _, nodeID := range slices.Concat(r.Holders, r.ToKeep) {
		if s.tx.Node(nodeID) == nil {
			r.forgetHolder(nodeID)
			r.ToKeep = withoutNode(r.ToKeep, nodeID)
		}
	}
	if s.policy == nil && r.Holders == nil {
		r.Error = ""
		r.Timeouts = pauseTimeouts{}
	}
	if !s.isOngoing(r.Outage) || r.Outage.Node != r.Leased {
		r.Outage = outage{}
	}
	// No job runs, so a move that has left its marks has broken off. Its tasks may start again.
	r.Move = ""
	for _, cp := range s.catalog.Data(name) {
		if cp.Leaving != "" {
			s.catalog.Vacate(cp, nil)
		}
		if cp.Standby != "" && cp.Standby != r.Node {
			s.catalog.NoteStandby(cp, "")
		}
	}
}

// tidyLease gives a volume a lease once there is a copy to fail over to, and takes it away when there is none.
func (s *volumeSet) tidyLease(name string, source primary) []*api.Change {
	r := s.records[name]
	exists := slices.ContainsFunc(source, func(cp *volumes.Copy) bool { return cp.Name == name })
	if r.Leased != "" && (!exists || source.nodeID() != r.Leased) {
		return s.removeLease(name)
	}
	// The terms of a silent node stay, because it keeps those that it knows.
	if !exists || !s.isUp(source.nodeID()) {
		return nil
	}
	hasStandby := r.Node != "" && r.Node != source.nodeID()
	if !s.failsOverAutomatically() || !hasStandby {
		return s.removeLease(name)
	}
	// A node may be unable to save a new lease on its failed disk. The next attempt to fail over needs the one that it is known to keep.
	if s.hasFailedDisk(source) && s.leaseOf(source) > 0 {
		return nil
	}
	r.Leased = source.nodeID()
	return leases.Set(s.tx, r.Leased, name, leases.Terms{Duration: s.policy.Failover, Witness: r.Node})
}

func (s *volumeSet) removeLease(name string) []*api.Change {
	r := s.records[name]
	if r.Leased == "" {
		return nil
	}
	changes := leases.Set(s.tx, r.Leased, name, leases.Terms{})
	r.Leased = ""
	return changes
}
