package standbys

import (
	"context"
	"reflect"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/volumes"
)

// records are by the name of a volume.
const records store.Collection[record] = "standbys"

type record struct {
	// Generation is that of the cluster when the record was made: see feature.Held.
	Generation uint64 `json:",omitempty"`
	snapshot
	// Of is the identity of the data that the holders have files of. It is zero if nobody needs those files.
	Of volumes.Stamp `json:",omitzero"`
	// Holders are the nodes that may have files of a copy. One is noted before it gets any.
	Holders []string `json:",omitempty"`
	// ToKeep are the nodes that may have a copy of data which was removed or replaced, and have yet to make it a spare volume.
	ToKeep []string `json:",omitempty"`
	// Unwanted says that the standby setting has ended while the volume is in order.
	Unwanted bool   `json:",omitempty"`
	Leased   string `json:",omitempty"` // the node that has a lease for the volume
	Error    string `json:",omitempty"` // of the last try

	Timeouts pauseTimeouts `json:",omitzero"`
	Outage   outage        `json:",omitzero"`

	Move     string    `json:",omitempty"` // the id of the move that has stopped the volume's tasks
	Handover *handover `json:",omitempty"`
	// Failover is the last failover and Earlier are those before it, each for as long as the copy that it has left behind exists.
	Failover *failover  `json:",omitempty"`
	Earlier  []failover `json:",omitempty"`
}

// snapshot is a whole copy on a node.
type snapshot struct {
	Node   string        `json:",omitempty"`
	Time   time.Time     `json:",omitzero"`
	Sent   int64         `json:",omitempty"`
	Paused time.Duration `json:",omitempty"`
}

// handover is decided, and its node has yet to make the copy a volume.
type handover struct {
	To, Round string
	Stamp     volumes.Stamp
}

// withNode returns a list of nodes that has one more.
func withNode(nodes []string, id string) []string {
	if slices.Contains(nodes, id) {
		return nodes
	}
	return append(slices.Clip(nodes), id)
}

// withoutNode returns nil for an empty list, as a decoded record has it.
func withoutNode(nodes []string, id string) (rest []string) {
	for _, other := range nodes {
		if other != id {
			rest = append(rest, other)
		}
	}
	return rest
}

// forgetHolder forgets the files of a node.
func (r *record) forgetHolder(nodeID string) {
	r.Holders = withoutNode(r.Holders, nodeID)
	if r.Node == nodeID {
		r.snapshot = snapshot{}
	}
	if r.Holders == nil {
		r.Of = volumes.Stamp{}
		r.Unwanted = false
	}
}

// newestSnapshot returns the last snapshot that a node of the cluster has, and those of the source's copies that it covers.
func (s *volumeSet) newestSnapshot(source primary) (last snapshot, covered primary) {
	if len(s.replacedVolumes()) > 0 {
		return snapshot{}, nil
	}
	for _, cp := range source {
		r := s.records[cp.Name]
		if s.tx.Node(r.Node) != nil && r.Node != cp.Node && r.Time.After(last.Time) {
			last = r.snapshot
		}
	}
	if last.Node == "" {
		return snapshot{}, nil
	}
	for _, cp := range source {
		if r := s.records[cp.Name]; r.Node == last.Node && r.Time.Equal(last.Time) {
			covered = append(covered, cp)
		}
	}
	return last, covered
}

// changes returns what makes the store's records those of the set.
func (s *volumeSet) changes() (changes []*api.Change) {
	for _, name := range s.names {
		stored := records.Get(s.tx, name)
		wanted := *s.records[name]
		// An empty record stays between two standby copies. By its generation a restored state knows that it must not make the next one.
		isEmpty := reflect.DeepEqual(wanted, record{Generation: wanted.Generation})
		isToGetCopy := s.policy != nil && len(s.catalog.Data(name)) > 0
		if isEmpty && !isToGetCopy && stored.Version != 0 {
			changes = append(changes, records.Expect(name, stored.Version), records.Delete(name))
			continue
		}
		if reflect.DeepEqual(wanted, stored.Value) {
			continue
		}
		changes = append(changes, records.Expect(name, stored.Version))
		if stored.Version == 0 {
			wanted.Generation = s.tx.Cluster().GetGeneration()
		}
		changes = append(changes, records.Put(name, wanted))
	}
	return append(changes, s.catalog.Changes()...)
}

// updateSet commits what change does to the set of a volume, and what it adds to the transaction.
func (s *Server) updateSet(ctx context.Context, name string, change func(*volumeSet, store.WriteTx) error) error {
	return s.env.Store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		set := indexSlots(tx).setOf(name)
		if err := change(set, tx); err != nil {
			return err
		}
		tx.Add(set.changes()...)
		return nil
	})
}

// updateSource is updateSet for a change that holds only if the source is still the same data. change gets its current records.
func (s *Server) updateSource(ctx context.Context, source primary, change func(*volumeSet, primary) error) error {
	return s.updateSet(ctx, source[0].Name, func(set *volumeSet, _ store.WriteTx) error {
		current, err := set.verifyUnchanged(source)
		if err != nil {
			return err
		}
		return change(set, current)
	})
}

// updateRecords commits one change to the records of some volumes of a set.
func (s *Server) updateRecords(ctx context.Context, names []string, change func(*record)) error {
	return s.updateSet(ctx, names[0], func(set *volumeSet, _ store.WriteTx) error {
		for _, name := range names {
			if r := set.records[name]; r != nil {
				change(r)
			}
		}
		return nil
	})
}

// recordError stores the error of a job for lists and alerts, and returns it.
func (s *Server) recordError(ctx context.Context, name string, failed error) error {
	if failed == nil || ctx.Err() != nil {
		return failed
	}
	// If the store cannot be written, the error is still in the log.
	_ = s.updateSet(ctx, name, func(set *volumeSet, _ store.WriteTx) error {
		for _, r := range set.records {
			r.Error = failed.Error()
		}
		return nil
	})
	return failed
}
