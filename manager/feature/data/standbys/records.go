package standbys

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/containerd/errdefs"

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
	// Of is the identity of the data that the snapshot is of.
	Of volumes.Stamp `json:",omitzero"`
	// Holders are the nodes that may have files of a copy. One is noted before it gets any.
	Holders []string `json:",omitempty"`
	Leased  string   `json:",omitempty"` // the node that has a lease for the volume
	Error   string   `json:",omitempty"` // of the last try

	Move     string    `json:",omitempty"` // the id of the move that has stopped the volume's tasks
	Handover *handover `json:",omitempty"`
	Failover *failover `json:",omitempty"`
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

// failover is the last one, for as long as the copy that it has left behind exists.
type failover struct {
	From     string // node
	At, Time time.Time
}

func (r *record) hold(node string) {
	if !slices.Contains(r.Holders, node) {
		r.Holders = append(r.Holders, node)
	}
}

// release forgets the files of a node.
func (r *record) release(node string) {
	if r.Holders = slices.DeleteFunc(r.Holders, func(id string) bool { return id == node }); len(r.Holders) == 0 {
		r.Holders = nil
	}
	if r.Node == node {
		r.snapshot, r.Of = snapshot{}, volumes.Stamp{}
	}
}

// changes returns what makes the store's records those of the set. One that says nothing is removed.
func (s *set) changes() (changes []*api.Change) {
	for _, name := range s.names {
		doc, r := records.Get(s.tx, name), *s.records[name]
		switch {
		case reflect.DeepEqual(r, doc.Value):
			continue
		case reflect.DeepEqual(r, record{Generation: r.Generation}):
			changes = append(changes, records.Expect(name, doc.Version), records.Delete(name))
			continue
		case doc.Version == 0:
			r.Generation = s.tx.Cluster().GetGeneration()
		}
		changes = append(changes, records.Expect(name, doc.Version), records.Put(name, r))
	}
	return append(changes, s.catalog.Changes()...)
}

// maxConflicts bounds how often an update is tried again because another was faster.
const maxConflicts = 10

// update commits what f changes in the set of a volume, and what it adds to the transaction.
func (s *Server) update(ctx context.Context, name string, f func(*set, store.WriteTx) error) (err error) {
	for range maxConflicts {
		_, err = s.env.Store.Update(ctx, func(tx store.WriteTx) error {
			set := readTies(tx).setOf(tx, name)
			if err := f(set, tx); err != nil {
				return err
			}
			tx.Add(set.changes()...)
			return nil
		})
		if !errdefs.IsConflict(err) && !errdefs.IsAlreadyExists(err) {
			break
		}
	}
	return err
}

// change calls f for the record of each of some copies, if they are the same data still.
func (s *Server) change(ctx context.Context, list []*volumes.Copy, f func(*set, *volumes.Copy, *record)) error {
	return s.update(ctx, list[0].Name, func(set *set, _ store.WriteTx) error {
		now, err := set.same(list)
		for _, cp := range now {
			f(set, cp, set.records[cp.Name])
		}
		return err
	})
}
