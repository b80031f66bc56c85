package plan

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/api/variables"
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
			keepValues(&source, inForce, p.ReturnsTo.KeptValues)
			keepLoginValues(ledger.AcceptedLogins(tx, p.Stack), &source, inForce)

			// A revision of an older client does not say which files were named, so the stack keeps those that it remembers.
			if source.Inputs.Project == "" {
				source.Inputs = inForce.Inputs
			}
			tx.Add(ledger.Sources.Put(rec.ID, source))

			if p.ReturnsTo.ReturnsCredentials {
				p.undoRotationsByCI(tx, doc.Value, source, rec)
			}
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

// keepValues gives the source of a rollback the credentials that it keeps. Otherwise the next deploy from a checkout that lacks them
// would take the earlier ones for the deployed ones.
func keepValues(source *project.Source, inForce project.Source, kept map[string]string) {
	for name, value := range kept {
		source.Values = withEntryOf(source.Values, map[string]string{name: value}, name)
		source.Origins = withEntryOf(source.Origins, inForce.Origins, name)
		source.Shadowed = withEntryOf(source.Shadowed, inForce.Shadowed, name)
	}
}

// withEntryOf makes a map, which may be nil, agree with another on one key.
func withEntryOf[V any](to, from map[string]V, key string) map[string]V {
	value, isThere := from[key]
	if !isThere {
		delete(to, key)
		return to
	}

	if to == nil {
		to = map[string]V{}
	}
	to[key] = value
	return to
}

// undoRotationsByCI stores the earlier values of the variables that CI has replaced after the revision which returns. Otherwise the next
// deploy would bring the bad key again.
func (p *planner) undoRotationsByCI(tx store.WriteTx, stored appvars.Stack, source project.Source, rec *ledger.Record) {
	earlier := variables.RunningValues(source, p.ReturnsTo.Stored.SpecsByName())
	for name, value := range variables.ValuesOf(source, p.ReturnsTo.Stored.SpecsByName()) {
		if name.Kind == project.KindEnvFileKey {
			earlier[name.Name] = value.Text
		}
	}

	accepted := ledger.AcceptedLogins(tx, p.Stack)
	returned := map[string]appvars.Variable{}
	for name, v := range stored.Own.Variables {
		if !v.ByCI || v.Revision <= p.ReturnsTo.Revision {
			continue
		}

		// A value that "skein env" has set is in no source, and in no spec if it only feeds a secret.
		value, isKnown := earlier[name]
		if before := stored.Undo.Variables[name]; before.Value != nil && before.Revision <= p.ReturnsTo.Revision {
			value, isKnown = *before.Value, true
			v.ByCI = before.ByCI
		}
		value = accepted.Carry(value, *v.Value)
		if !isKnown || value == *v.Value {
			continue
		}

		v.Value = &value
		v.Author, v.Changed, v.Revision = rec.Author, rec.Started, rec.Revision
		v.Confined = v.Confined || p.Checked != ""
		returned[name] = v
	}
	if len(returned) == 0 {
		return
	}

	stored.Undo, stored.UndoOf = stored.Own, rec.ID
	stored.Own.Variables = maps.Clone(stored.Own.Variables)
	maps.Copy(stored.Own.Variables, returned)
	stored.Own.Version++
	tx.Add(appvars.Stacks.Put(p.Stack, stored))
}
