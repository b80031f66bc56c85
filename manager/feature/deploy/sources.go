package deploy

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// This file says which Compose files and which variables belong to a revision.

const sources = appvars.Sources

// findSource returns the id of the deploy that has the files of a revision, and whether a deploy without files lies between the two.
func findSource(tx store.ReadTx, stack string, revision uint64) (id string, outdated bool) {
	for _, n := range slices.Backward(stacks.Get(tx, stack).Value.Revisions) {
		if n > revision {
			continue
		}
		rec := load(tx, project.ID(stack, n))
		if rec.State == project.RolledBack && n != revision {
			continue
		}
		if tx.Document(sources.ID(rec.ID)) != nil {
			return rec.ID, outdated
		}
		outdated = outdated || rec.Source != project.FromEnv && rec.Source != project.FromUpdate
	}
	return "", false
}

// afterAllRevisions asks for what is in force.
const afterAllRevisions = ^uint64(0)

// sourceAt returns the files of a revision. Without any, its Deploy is empty.
func sourceAt(tx store.ReadTx, stack string, revision uint64) project.Source {
	id, outdated := findSource(tx, stack, revision)
	source := sources.Get(tx, id).Value
	source.Outdated = source.Outdated || outdated
	return source
}

// sourceInForce returns the files of a stack, with the values that its variables have now.
func sourceInForce(tx store.ReadTx, stack string) project.Source {
	return withChanges(sourceAt(tx, stack, afterAllRevisions), appvars.Stacks.Get(tx, stack).Value.Own)
}

// scopesOf returns the scopes that the files in force and earlier ones give to the variables of a stack.
func scopesOf(tx store.ReadTx, stack string) map[string]project.Scope {
	app := variables.App{Source: sourceAt(tx, stack, afterAllRevisions), Scopes: appvars.Stacks.Get(tx, stack).Value.Own.Scopes}
	return app.ScopesOf(appvars.InForce(tx, stack).Values())
}

// withChanges updates the values of a source with what was set and unset after its deploy.
func withChanges(source project.Source, set appvars.Set) project.Source {
	values := map[string]string{}
	maps.Copy(values, source.Values)
	for name, v := range set.Variables {
		if !changedSince(source, v) {
			continue
		}
		delete(values, name)
		if v.Value != nil {
			values[name] = *v.Value
		}
	}
	source.Values = values
	return source
}

func changedSince(source project.Source, v appvars.Variable) bool {
	if v.Revision == 0 { // It is for all previews, each of which counts its own revisions.
		return v.Changed.After(source.Time)
	}
	_, revision := project.ParseID(source.Deploy)
	return v.Revision > revision
}

// appOf returns copies of the services of a revision, and of the current contents of its secrets and configs.
func appOf(tx store.ReadTx, r revision, source project.Source) variables.App {
	app := emptyApp(source)
	for name, svc := range r.Services {
		if svc.Spec.TaskTemplate.ContainerSpec != nil {
			app.Services[name] = clone(svc.Spec)
		}
	}
	for id := range r.Data {
		d := tx.Dependency(id)
		if d == nil {
			continue
		}
		spec := specOf(d)
		spec.Data = d.Data
		if d.Kind == store.KindSecret {
			app.Secrets[d.Name] = &spec
		} else {
			app.Configs[d.Name] = &spec
		}
	}
	return app
}

func emptyApp(source project.Source) variables.App {
	return variables.App{
		Source:   source,
		Services: map[string]*swarm.ServiceSpec{},
		Secrets:  map[string]*swarm.SecretSpec{},
		Configs:  map[string]*swarm.SecretSpec{},
	}
}

// withLaterVariables returns the content of a revision with what was set and unset after it. The earlier value may have leaked, or
// no longer open the database, so no rollback brings it back.
func withLaterVariables(tx store.ReadTx, e entry) (revision, []variables.Effect) {
	set := appvars.InForce(tx, e.Stack)
	later := slices.DeleteFunc(keys(set.Variables), func(name string) bool { return set.Variables[name].Revision <= e.Revision })
	if len(later) == 0 {
		return e.content, nil
	}
	source := sourceAt(tx, e.Stack, e.Revision)
	if source.Deploy == "" { // Today's files are the best guide to a revision that is older than the record.
		source = sourceAt(tx, e.Stack, afterAllRevisions)
	}
	earlier := appvars.Set{Variables: maps.Clone(set.Variables)}
	for _, name := range later {
		delete(earlier.Variables, name)
	}
	app := appOf(tx, e.content, withChanges(source, earlier))
	app.Scopes = scopesOf(tx, e.Stack)
	app.Recipients = set.Recipients()
	effects := app.Apply(set.Values(), later)
	content := e.content
	content.Services = maps.Clone(content.Services)
	for name, spec := range app.Services {
		if runsWhenWritten(spec) { // No change of variables has written it, so it is alike in the revisions before and after one.
			continue
		}
		svc := content.Services[name]
		svc.Spec = spec
		content.Services[name] = svc
	}
	return content, effects
}

// storeSource adds to the start of a deploy what it changes in the stack's record.
func (p *planner) storeSource(tx store.WriteTx, rec *record) error {
	if appvars.InForce(tx, p.stack).Version != p.variablesVersion {
		return errVariablesChanged(p.stack)
	}
	doc := appvars.Stacks.Get(tx, p.stack)
	tx.Add(appvars.Stacks.Expect(p.stack, doc.Version))
	// The files in force are about to be replaced, and what they say of the variables must outlast them.
	if scopes := scopesOf(tx, p.stack); p.change == nil && !maps.Equal(scopes, doc.Value.Own.Scopes) {
		doc.Value.Own.Scopes = scopes
		tx.Add(appvars.Stacks.Put(p.stack, doc.Value))
	}
	switch {
	case p.change != nil:
		stored := doc.Value
		stored.Undo, stored.UndoOf = stored.Own, rec.ID
		stored.Own = p.change.applyTo(stored.Own, rec.Revision)
		tx.Add(appvars.Stacks.Put(p.stack, stored))
	case p.earlier != nil:
		if source := sourceAt(tx, p.stack, p.returnsTo.Revision); source.Deploy != "" {
			tx.Add(sources.Put(rec.ID, source))
		}
	case p.Source != nil:
		source := *p.Source
		source.Deploy, source.Author, source.Time = rec.ID, rec.Author, rec.Started
		source.Outdated = false
		tx.Add(sources.Put(rec.ID, source))
	}
	return nil
}
