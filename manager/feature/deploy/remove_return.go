package deploy

import (
	"context"
	"time"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

// keepHandUpdates stores the updates since the last deploy as revisions. They are read from the services, which are about to go, and
// a rollback would otherwise start older code on the data.
func (r Removal) keepHandUpdates(ctx context.Context, state *store.Store) error {
	return state.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		writes := &ledger.Collector{ReadTx: tx}
		// A history that does not decode must not keep a stack from being removed.
		if store.Try(func() { r.storeHandUpdates(writes) }) == nil {
			tx.Add(writes.Changes...)
		}
		return nil
	})
}

func (r Removal) storeHandUpdates(tx store.WriteTx) {
	if r.purges(tx) {
		return
	}
	doc := ledger.Stacks.Get(tx, r.Stack)
	last := ledger.LoadLatest(tx, r.Stack)
	// A deploy in progress has to stay the newest record until the removal has ended it.
	if last == nil || !last.State.Done() || doc.Value.Lock != nil {
		return
	}

	if numbers := ledger.StoreUpdates(tx, r.Stack, "the stack was removed by "+r.Author, time.Now().UTC()); numbers != nil {
		doc.Value.Revisions = append(doc.Value.Revisions, numbers...)
		tx.Add(ledger.Stacks.Expect(r.Stack, doc.Version), ledger.Stacks.Put(r.Stack, doc.Value))
	}
}

// dataToSetAside returns the secrets and configs that a rollback may need after the removal.
func (r Removal) dataToSetAside(tx store.ReadTx) (needed map[plan.DataName]bool) {
	if !r.purges(tx) {
		// A revision that does not decode must not keep a stack from being removed.
		_ = store.Try(func() { needed = plan.DataOfRevisions(tx, r.Stack) })
	}
	return needed
}

// canBringBack reports whether a rollback of a removed stack has a revision with services, and all of its contents.
func canBringBack(tx store.ReadTx, stack string) bool {
	req, _, err := earlier(tx, stack, 0)
	return err == nil && len(req.Services) > 0
}
