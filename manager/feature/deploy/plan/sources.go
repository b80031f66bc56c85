package plan

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// commit returns that of the deploy which is about to begin.
func (p *planner) commit(tx store.ReadTx) project.Commit {
	switch {
	case p.Intent == project.IntentVariables:
		return ledger.LiveCommit(tx, p.Stack)
	case p.Intent == project.IntentRollback:
		return p.ReturnsTo.Commit
	case p.Source != nil:
		return p.Source.Commit.Bounded()
	}
	return project.Commit{}
}

// storeSource adds to the start of a deploy what it changes in the stack's record.
func (p *planner) storeSource(tx store.WriteTx, rec *ledger.Record) error {
	if appvars.InForce(tx, p.Stack).Version != p.variablesVersion {
		return errVariablesChanged(p.Stack)
	}
	doc := appvars.Stacks.Get(tx, p.Stack)
	tx.Add(appvars.Stacks.Expect(p.Stack, doc.Version))
	// The files in force are about to be replaced, and what they say of the variables must outlast them.
	if scopes := appvars.ScopesOf(tx, p.Stack); p.Intent != project.IntentVariables && !maps.Equal(scopes, doc.Value.Own.Scopes) {
		doc.Value.Own.Scopes = scopes
		tx.Add(appvars.Stacks.Put(p.Stack, doc.Value))
	}
	switch {
	case p.Intent == project.IntentVariables:
		stored := doc.Value
		stored.Undo, stored.UndoOf = stored.Own, rec.ID
		stored.Own = p.Variables.ApplyTo(stored.Own, rec.Revision)
		tx.Add(appvars.Stacks.Put(p.Stack, stored))
	case p.Intent == project.IntentRollback:
		if source := appvars.SourceAt(tx, p.Stack, p.ReturnsTo.Revision); source.Deploy != "" {
			inForce := appvars.SourceAt(tx, p.Stack, appvars.AfterAllRevisions)
			source.Memory = inForce.Memory

			// A revision of an older client does not say which files were named, so the stack keeps those that it remembers.
			if source.Inputs.Project == "" {
				source.Inputs = inForce.Inputs
			}
			tx.Add(ledger.Sources.Put(rec.ID, source))
		}
	case p.Source != nil:
		source := *p.Source
		source.Deploy, source.Author, source.Time = rec.ID, rec.Author, rec.Started
		source.Outdated = false
		source.Reported = nil
		source.Builds = keepBuilds(tx, p.Stack, source, p.target)
		source.Memory = p.supplied.memory.After(p.supplied.offers)
		tx.Add(ledger.Sources.Put(rec.ID, source))

		// Otherwise the next deploy from a laptop would bring the stored value back.
		if len(p.supplied.rotated) > 0 {
			stored := doc.Value
			stored.Undo, stored.UndoOf = stored.Own, rec.ID
			stored.Own = p.withRotated(stored.Own, rec.Revision, rec.Started)
			stored.Own.Version++
			tx.Add(appvars.Stacks.Put(p.Stack, stored))
		}
	}
	return nil
}
