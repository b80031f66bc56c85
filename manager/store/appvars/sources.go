package appvars

import (
	"maps"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/store"
)

// This file says which Compose files and which variables belong to a revision.

// FindSource returns the id of the deploy that has the files of a revision, and whether a deploy without files lies between the two.
func FindSource(tx store.ReadTx, stack string, revision uint64) (id string, outdated bool) {
	for rec := range deploysOf(tx, stack, revision) {
		if rec.State == project.RolledBack && rec.Revision != revision {
			continue
		}
		if tx.Document(Sources.ID(rec.ID)) != nil {
			return rec.ID, outdated
		}
		outdated = outdated || rec.Source != project.FromEnv && rec.Source != project.FromUpdate
	}
	return "", false
}

// AfterAllRevisions asks for what is in force.
const AfterAllRevisions = ^uint64(0)

// SourceAt returns the files of a revision. Without any, its Deploy is empty.
func SourceAt(tx store.ReadTx, stack string, revision uint64) project.Source {
	id, outdated := FindSource(tx, stack, revision)
	source := Sources.Get(tx, id).Value
	source.Outdated = source.Outdated || outdated
	return source
}

// ScopesOf returns the scopes that the files in force and earlier ones give to the variables of a stack.
func ScopesOf(tx store.ReadTx, stack string) map[string]project.Scope {
	app := variables.App{Source: SourceAt(tx, stack, AfterAllRevisions), Scopes: Stacks.Get(tx, stack).Value.Own.Scopes}
	return app.ScopesOf(InForce(tx, stack).Values())
}

// WithChanges updates the values of a source with what was set and unset after its deploy.
func WithChanges(source project.Source, set Set) project.Source {
	values := map[string]string{}
	maps.Copy(values, source.Values)
	for name, v := range set.Variables {
		if !ChangedSince(source, v) {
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

// ChangedSince reports whether a variable was set or unset after the deploy of a source.
func ChangedSince(source project.Source, v Variable) bool {
	if v.Revision == 0 { // It is for all previews, each of which counts its own revisions.
		return v.Changed.After(source.Time)
	}
	_, revision := project.ParseID(source.Deploy)
	return v.Revision > revision
}

// MemoryOf returns what a stack remembers of its values, for an author. It lives in the source in force, so a deploy that is rolled
// back leaves no trace in it.
func MemoryOf(source project.Source, stack string, author api.Author) variables.Memory {
	// Whoever uses a node's socket is the same person on every node.
	user := "uid " + author.UID
	if author.User != "" {
		user = "user " + author.User
	}
	return variables.Memory{ValueMemory: source.Memory, Stack: stack, User: user}
}
