// Package loop drives controllers: pure deciders of what should change in the store.
//
// A Driver gathers dirty keys, calls Step on a consistent view, commits the changes in bounded batches and makes the keys of refused
// transactions dirty again after a growing pause, for ever: controllers are level-triggered, keep no timers and need no recovery
// code. Run is the shell around it that waits for the watch, the wanted instant or the end of the leadership term. A controller's
// value lives for one term; build a new one for the next. Simulations call Round themselves, with their own clock.
package loop

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// Controller decides what should change, given a consistent view. It performs no I/O and reads no clock.
type Controller interface {
	// Name is for logs.
	Name() string
	// Kinds are the objects whose changes make it look again.
	Kinds() []store.Kind
	// Step considers the dirty keys and returns the changes it wants and the next instant at which it must be called even if
	// nothing happens; the zero time is never.
	Step(view store.ReadTx, dirty Keys, now time.Time) (Changes, time.Time)
}

// Keys are what may have changed since the last Step. With All set, anything: the first Step of a term, or a watch that overflowed.
type Keys struct {
	All  bool
	Keys []store.Key
}

// Change is one small transaction, atomic alone, and the key that becomes dirty again when it is refused.
type Change struct {
	Txn *api.Txn
	Key store.Key
	// Else makes what is committed instead when Txn is refused, nil if there is nothing but to try again.
	Else func(refused error) *api.Txn
}

// Changes are committed in order.
type Changes []Change

// Store is what a Driver needs of the store.
type Store interface {
	View(func(store.ReadTx)) error
	Batch(ctx context.Context, txns []*api.Txn) (version uint64, results []error, err error)
}

const (
	// maxEntryBytes bounds what is proposed in one log entry, so that nothing sits in front of the leader's lease for long.
	maxEntryBytes = 128 << 10
	// Refused transactions and failed proposals are tried again after a pause that doubles between these.
	firstPause = 10 * time.Millisecond
	lastPause  = time.Second
)

// Driver makes the rounds of one controller. Not safe for concurrent use.
type Driver struct {
	store   Store
	ctl     Controller
	dirty   []store.Key // an object may be in it many times
	all     bool
	wake    time.Time // wanted by the controller
	refused []store.Key
	retryAt time.Time
	retries int // rounds in a row in which something was refused
}

// NewDriver returns a driver whose first round considers everything.
func NewDriver(st Store, ctl Controller) *Driver {
	return &Driver{store: st, ctl: ctl, all: true}
}

// Mark adds dirty keys; with overflow everything is dirty.
func (d *Driver) Mark(keys []store.Key, overflow bool) {
	d.all = d.all || overflow
	d.dirty = append(d.dirty, keys...)
}

// Round takes the dirty keys, decides and commits. It returns the instant of the next round unless something is marked earlier, zero
// for none. An error means that a proposal failed as a whole, or that Step met a document that does not decode; what it held is dirty again.
func (d *Driver) Round(ctx context.Context, now time.Time) (time.Time, error) {
	if !d.retryAt.IsZero() && !now.Before(d.retryAt) {
		d.Mark(d.refused, false)
		d.refused, d.retryAt = nil, time.Time{}
	}
	if d.all || len(d.dirty) > 0 || (!d.wake.IsZero() && !now.Before(d.wake)) {
		var changes Changes
		keys := d.take()
		if err := d.store.View(func(view store.ReadTx) { changes, d.wake = d.ctl.Step(view, keys, now) }); err != nil {
			d.wake, d.all = time.Time{}, true // what it remembers may be half changed
			d.retry([]store.Key{{}}, now)
			return d.next(), fmt.Errorf("%s: %w", d.ctl.Name(), err)
		}
		if err := d.commit(ctx, changes, now); err != nil {
			return d.next(), fmt.Errorf("%s: commit: %w", d.ctl.Name(), err)
		}
	}
	return d.next(), nil
}

// take empties the dirty set, in a deterministic order.
func (d *Driver) take() Keys {
	slices.SortFunc(d.dirty, compareKeys)
	keys := Keys{All: d.all, Keys: slices.CompactFunc(d.dirty, sameObject)}
	d.dirty = nil
	d.all = false
	return keys
}

func (d *Driver) commit(ctx context.Context, changes Changes, now time.Time) error {
	var failed []store.Key
	for len(changes) > 0 {
		n, txns := cut(changes)
		_, results, err := d.store.Batch(ctx, txns)
		if err != nil {
			for _, c := range changes {
				failed = append(failed, c.Key)
			}
			d.retry(failed, now)
			return err
		}
		var instead Changes
		for i, err := range results {
			if err == nil {
				continue
			}
			c := &changes[i]
			slog.Debug("transaction refused", "controller", d.ctl.Name(), "object", c.Key.ID, "err", err)
			if c.Else != nil {
				instead = append(instead, Change{Txn: c.Else(err), Key: c.Key})
			} else {
				failed = append(failed, c.Key)
			}
		}
		changes = slices.Concat(instead, changes[n:])
	}
	d.retry(failed, now)
	return nil
}

// cut takes the first transactions that fit one entry, at least one.
func cut(changes Changes) (int, []*api.Txn) {
	var txns []*api.Txn
	size := 0
	for _, c := range changes {
		size += proto.Size(c.Txn)
		if len(txns) > 0 && size > maxEntryBytes {
			break
		}
		txns = append(txns, c.Txn)
	}
	return len(txns), txns
}

func (d *Driver) retry(keys []store.Key, now time.Time) {
	if len(keys) == 0 {
		if d.retryAt.IsZero() {
			d.retries = 0
		}
		return
	}
	d.refused = append(d.refused, keys...)
	d.retryAt = now.Add(backoff.Doubling{First: firstPause, Max: lastPause}.At(d.retries))
	d.retries++
}

func (d *Driver) next() time.Time {
	if d.wake.IsZero() || (!d.retryAt.IsZero() && d.retryAt.Before(d.wake)) {
		return d.retryAt
	}
	return d.wake
}

// compareKeys orders tasks by slot, which is the order in which they mostly change and lie in memory. Of two keys of one task, the one
// that names a node comes first, and is kept.
func compareKeys(a, b store.Key) int {
	switch {
	case a.Kind != b.Kind:
		return cmp.Compare(a.Kind, b.Kind)
	case a.ServiceID != b.ServiceID:
		return strings.Compare(a.ServiceID, b.ServiceID)
	case a.Slot != b.Slot:
		return cmp.Compare(a.Slot, b.Slot)
	case a.ID != b.ID:
		return strings.Compare(a.ID, b.ID)
	}
	return strings.Compare(b.NodeID, a.NodeID)
}

func sameObject(a, b store.Key) bool { return a.Kind == b.Kind && a.ID == b.ID }
