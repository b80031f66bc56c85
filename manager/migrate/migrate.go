// Package migrate brings what earlier releases have stored to today's format, so that no other package has to know an older one.
//
// The leader runs the steps before its controllers, as ordinary transactions. DESIGN.md has the rules for a step.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
)

// A step brings one kind of object to today's format.
type step struct {
	// name is stored when the step is done. Never change it.
	name string

	// objects lists the names of the objects that the step looks at.
	objects func(tx store.ReadTx) []string

	// changes returns one transaction for an object, or nothing if the object has today's format.
	changes func(tx store.ReadTx, object string) []*api.Change
}

// doneSteps has an empty document for each step that has migrated all its objects.
const doneSteps = store.Collection[struct{}]("migrations")

// maxBatchBytes bounds a log entry, so that none keeps the leader from renewing its lease.
const maxBatchBytes = 128 << 10

// Run runs the steps that the cluster has not finished yet, in order.
//
// An object that cannot be migrated, such as a damaged document, holds up no other object and no later step. The error names it, and
// the next call tries its step again.
func Run(ctx context.Context, s *store.Store) error {
	return runSteps(ctx, s, steps)
}

func runSteps(ctx context.Context, s *store.Store, steps []step) error {
	var done []string
	if err := s.View(func(tx store.ReadTx) { done = doneSteps.Names(tx, "") }); err != nil {
		return err
	}

	var failures []error
	for _, st := range steps {
		if slices.Contains(done, st.name) {
			continue
		}

		skipped, err := st.run(ctx, s)
		if err != nil {
			return fmt.Errorf("migration %s: %w", st.name, err)
		}
		if skipped != nil {
			failures = append(failures, fmt.Errorf("migration %s: %w", st.name, skipped))
		}
	}

	if failures != nil {
		return &IncompleteError{Cause: errors.Join(failures...)}
	}
	return nil
}

// IncompleteError says that every step has run, but some objects keep their old format. Trying again at once would not help.
type IncompleteError struct{ Cause error }

func (e *IncompleteError) Error() string { return e.Cause.Error() }
func (e *IncompleteError) Unwrap() error { return e.Cause }

// run migrates the step's objects, and records that the step is done unless it has skipped one. err is an error of the log.
func (st step) run(ctx context.Context, s *store.Store) (skipped, err error) {
	var objects []string
	if unreadable := s.View(func(tx store.ReadTx) { objects = st.objects(tx) }); unreadable != nil {
		return unreadable, nil
	}

	for len(objects) > 0 {
		b := st.nextBatch(s, objects)
		objects = objects[b.taken:]
		skipped = errors.Join(skipped, b.unreadable)

		_, results, err := s.Batch(ctx, b.txns)
		if err != nil {
			return nil, err
		}
		skipped = errors.Join(skipped, errors.Join(results...))
	}

	if skipped != nil {
		return skipped, nil
	}

	_, err = s.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(doneSteps.Put(st.name, struct{}{}))
		return nil
	})
	return nil, err
}

// A batch is what one log entry migrates.
type batch struct {
	txns       []*api.Txn
	taken      int   // how many objects it has looked at
	unreadable error // of those among them that do not decode
}

// nextBatch plans the first objects, until their changes fill a log entry.
func (st step) nextBatch(s *store.Store, objects []string) batch {
	var b batch

	for size := 0; b.taken < len(objects) && size < maxBatchBytes; b.taken++ {
		object, txn := objects[b.taken], &api.Txn{}
		if err := s.View(func(tx store.ReadTx) { txn.Changes = st.changes(tx, object) }); err != nil {
			b.unreadable = errors.Join(b.unreadable, fmt.Errorf("%.200s: %w", object, err))
		}

		if len(txn.Changes) > 0 {
			b.txns = append(b.txns, txn)
			size += proto.Size(txn)
		}
	}
	return b
}
