package plan

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// This file stores what the services of a stack depend on, for the orchestrator, the nodes and the stack's removal.

// storeDependsOn puts the depends_on of a deploy in force, and keeps the former ones in the record for its rollback.
func (p *planner) storeDependsOn(tx store.WriteTx, rec *ledger.Record) {
	rec.DependedOn = dependson.Of(tx, p.Stack)
	graph := dependson.Graph{}
	for name := range p.before.Services { // A deploy without pruning may name only some of them.
		graph[name] = rec.DependedOn[name]
	}
	if p.Intent != project.IntentVariables { // A change of variables has no file.
		for _, svc := range p.Services {
			graph[svc.Spec.Name] = ledger.SortedKeys(svc.DependsOn)
		}
	}
	maps.DeleteFunc(graph, func(_ string, names []string) bool { return len(names) == 0 })
	ledger.PutDependsOn(tx, p.Stack, graph)
}
