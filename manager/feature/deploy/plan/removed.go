package plan

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/manager/volumes"
)

// This file has the way back from a removal: what a removal leaves for a rollback, and how that rollback uses it.

// DataName identifies a secret or config across removals, after which it may have another id.
type DataName struct{ Kind, Name string }

// DataOfRevisions returns the secrets and configs of the services in a stack's history.
func DataOfRevisions(tx store.ReadTx, stack string) map[DataName]bool {
	used := map[DataName]bool{}
	for _, rec := range ledger.History(tx, stack) {
		for _, svc := range ledger.Revisions.Get(tx, rec.ID).Value.Services {
			ledger.EachData(svc.Spec, func(kind, name string, _ *string) { used[DataName{kind, name}] = true })
		}
	}
	return used
}

func dataExists(tx store.ReadTx, kind, name string) bool {
	d, err := tx.FindDependency(kind, name)
	return err == nil && d.Name == name
}

// bringBackData plans the secrets and configs of includeRemovedData, and returns their versions by id.
func (p *planner) bringBackData(ctx context.Context) (map[string]ledger.Data, error) {
	returned := map[string]ledger.Data{}
	for i, list := range [][]swarm.SecretSpec{p.Secrets, p.Configs} {
		kind := []string{store.KindSecret, store.KindConfig}[i]
		for _, spec := range list {
			err := p.write(ctx, func(tx store.WriteTx) error {
				aside, found := versions.FindAside(tx, p.Stack, kind, spec.Name)
				if !found {
					return ErrChanged(p.Stack)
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
	if p.Intent != project.IntentRollback || len(p.before.Services) > 0 {
		return nil
	}
	return p.write(ctx, func(tx store.WriteTx) error {
		tx.Add(volumes.Open(tx, nil).RecordFile(p.Stack, p.Earlier.AllSpecs()))
		return nil
	})
}

// discardUnneededData deletes what a removal has set aside, once its name is in use again or no revision needs it.
func (p *planner) discardUnneededData(ctx context.Context) error {
	var all []versions.Aside
	p.view(func(tx store.ReadTx) { all = versions.AllAside(tx, p.Stack) })
	if len(all) == 0 {
		return nil
	}

	return p.write(ctx, func(tx store.WriteTx) error {
		needed := DataOfRevisions(tx, p.Stack)
		for _, aside := range all {
			if !needed[DataName{aside.Kind, aside.Name}] || dataExists(tx, aside.Kind, aside.Name) {
				aside.Discard(tx)
			}
		}
		return nil
	})
}
