package deploy

import (
	"context"
	"encoding/json"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// This file has the way back from a removal: what a removal leaves for a rollback, and how that rollback uses it.

// dataName identifies a secret or config across removals, after which it may have another id.
type dataName struct{ kind, name string }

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
func (r Removal) dataToSetAside(tx store.ReadTx) (needed map[dataName]bool) {
	if !r.purges(tx) {
		// A revision that does not decode must not keep a stack from being removed.
		_ = store.Try(func() { needed = dataOfRevisions(tx, r.Stack) })
	}
	return needed
}

// dataOfRevisions returns the secrets and configs of the services in a stack's history.
func dataOfRevisions(tx store.ReadTx, stack string) map[dataName]bool {
	used := map[dataName]bool{}
	for _, rec := range ledger.History(tx, stack) {
		for _, svc := range ledger.Revisions.Get(tx, rec.ID).Value.Services {
			ledger.EachData(svc.Spec, func(kind, name string, _ *string) { used[dataName{kind, name}] = true })
		}
	}
	return used
}

// canBringBack reports whether a rollback of a removed stack has a revision with services, and all of its contents.
func canBringBack(tx store.ReadTx, stack string) bool {
	req, _, err := earlier(tx, stack, 0)
	return err == nil && len(req.Services) > 0
}

func dataExists(tx store.ReadTx, kind, name string) bool {
	d, err := tx.FindDependency(kind, name)
	return err == nil && d.Name == name
}

// includeRemovedData adds the secrets and configs that a rollback has to bring back to its request, without their contents. It fails
// if one of the stack's own is gone for good.
func (r *request) includeRemovedData(tx store.ReadTx) error {
	if inProject := r.purgedPackedPath(tx); inProject != "" {
		return errkind.NotFound("stack %s cannot return to revision %d, because its upload of %.100s was deleted: deploy the stack's files again",
			r.stack, r.returnsTo.Revision, inProject)
	}

	missing := map[string]ledger.Data{} // by id
	for _, s := range r.Services {
		ledger.EachData(r.earlier.Services[s.Spec.Name].Spec, func(kind, name string, id *string) {
			if own, isOwn := r.earlier.Data[*id]; isOwn && !dataExists(tx, kind, name) {
				missing[*id] = own
			}
		})
	}

	for _, id := range ledger.SortedKeys(missing) {
		d := missing[id]
		aside, found := versions.FindAside(tx, r.stack, d.Kind, d.Name)
		if !found {
			return errkind.NotFound("stack %s cannot return to revision %d, because its %s %.100s was deleted: deploy the stack's files again",
				r.stack, r.returnsTo.Revision, d.Kind, d.Name)
		}

		var spec swarm.SecretSpec
		_ = json.Unmarshal(aside.Spec, &spec) // control encoded it
		if d.Kind == store.KindSecret {
			r.Secrets = append(r.Secrets, spec)
		} else {
			r.Configs = append(r.Configs, spec)
		}
	}
	return nil
}

// bringBackData plans the secrets and configs of includeRemovedData, and returns their versions by id.
func (p *planner) bringBackData(ctx context.Context) (map[string]ledger.Data, error) {
	returned := map[string]ledger.Data{}
	for i, list := range [][]swarm.SecretSpec{p.Secrets, p.Configs} {
		kind := []string{store.KindSecret, store.KindConfig}[i]
		for _, spec := range list {
			err := p.write(ctx, func(tx store.WriteTx) error {
				aside, found := versions.FindAside(tx, p.stack, kind, spec.Name)
				if !found {
					return errChanged(p.stack)
				}
				returned[aside.ID] = ledger.Data{Kind: kind, Name: spec.Name, Version: versions.Current(tx, aside.ID)}
				aside.BringBack(tx)
				return nil
			})
			if err != nil {
				return nil, about(kind, spec.Name, err)
			}

			// planFiles lists the project's files by their paths.
			if spec.Labels[project.LabelFile] == "" {
				p.note(kind, spec.Name, project.Create, nil)
			}
		}
	}
	return returned, nil
}

// recordReturn gives a stack that a rollback brings back the record that its deploy had stored. Without it, a database on an anonymous
// volume would not wait for its node, and start empty on another.
func (p *planner) recordReturn(ctx context.Context) error {
	if p.intent != project.IntentRollback || len(p.before.Services) > 0 {
		return nil
	}
	return p.write(ctx, func(tx store.WriteTx) error {
		tx.Add(volumes.Open(tx, nil).RecordFile(p.stack, p.earlier.AllSpecs()))
		return nil
	})
}

// discardUnneededData deletes what a removal has set aside, once its name is in use again or no revision needs it.
func (p *planner) discardUnneededData(ctx context.Context) error {
	var all []versions.Aside
	p.view(func(tx store.ReadTx) { all = versions.AllAside(tx, p.stack) })
	if len(all) == 0 {
		return nil
	}

	return p.write(ctx, func(tx store.WriteTx) error {
		needed := dataOfRevisions(tx, p.stack)
		for _, aside := range all {
			if !needed[dataName{aside.Kind, aside.Name}] || dataExists(tx, aside.Kind, aside.Name) {
				aside.Discard(tx)
			}
		}
		return nil
	})
}
