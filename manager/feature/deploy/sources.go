package deploy

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// This file reads and stores the Compose files and the variables of a stack.

const sources = appvars.Sources

// sourceInForce returns the files of a stack, with the values that its variables have now.
func sourceInForce(tx store.ReadTx, stack string) project.Source {
	return appvars.WithChanges(appvars.SourceAt(tx, stack, appvars.AfterAllRevisions), appvars.Stacks.Get(tx, stack).Value.Own)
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

// storeSource adds to the start of a deploy what it changes in the stack's record.
func (p *planner) storeSource(tx store.WriteTx, rec *record) error {
	if appvars.InForce(tx, p.stack).Version != p.variablesVersion {
		return errVariablesChanged(p.stack)
	}
	doc := appvars.Stacks.Get(tx, p.stack)
	tx.Add(appvars.Stacks.Expect(p.stack, doc.Version))
	// The files in force are about to be replaced, and what they say of the variables must outlast them.
	if scopes := appvars.ScopesOf(tx, p.stack); p.intent != project.IntentVariables && !maps.Equal(scopes, doc.Value.Own.Scopes) {
		doc.Value.Own.Scopes = scopes
		tx.Add(appvars.Stacks.Put(p.stack, doc.Value))
	}
	switch {
	case p.intent == project.IntentVariables:
		stored := doc.Value
		stored.Undo, stored.UndoOf = stored.Own, rec.ID
		stored.Own = p.change.applyTo(stored.Own, rec.Revision)
		tx.Add(appvars.Stacks.Put(p.stack, stored))
	case p.intent == project.IntentRollback:
		if source := appvars.SourceAt(tx, p.stack, p.returnsTo.Revision); source.Deploy != "" {
			// A revision of an older client does not say which files were named, so the stack keeps those that it remembers.
			if source.Inputs.Project == "" {
				source.Inputs = appvars.SourceAt(tx, p.stack, appvars.AfterAllRevisions).Inputs
			}
			tx.Add(sources.Put(rec.ID, source))
		}
	case p.Source != nil:
		source := *p.Source
		source.Deploy, source.Author, source.Time = rec.ID, rec.Author, rec.Started
		source.Outdated = false
		source.Reported = nil
		source.Builds = keepBuilds(tx, p.stack, source, p.target)
		tx.Add(sources.Put(rec.ID, source))
	}
	return nil
}
