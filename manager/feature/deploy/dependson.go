package deploy

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// This file stores what the services of a stack depend on, for the orchestrator, the nodes and the stack's removal.

// storeDependsOn puts the depends_on of a deploy in force, and keeps the former ones in the record for its rollback.
func (p *planner) storeDependsOn(tx store.WriteTx, rec *record) {
	rec.DependedOn = dependson.Of(tx, p.stack)
	graph := dependson.Graph{}
	for name := range p.before.Services { // A deploy without pruning may name only some of them.
		graph[name] = rec.DependedOn[name]
	}
	if p.intent != project.IntentVariables { // A change of variables has no file.
		for _, svc := range p.Services {
			graph[svc.Spec.Name] = keys(svc.DependsOn)
		}
	}
	maps.DeleteFunc(graph, func(_ string, names []string) bool { return len(names) == 0 })
	putGraph(tx, p.stack, graph)
}

// returnDependsOn is part of the rollback of a failed deploy.
func (p *pass) returnDependsOn() {
	if p.Source != project.FromDocker { // Docker's client sends no depends_on, so it has changed none.
		putGraph(p.tx, p.Stack, p.DependedOn)
	}
}

func putGraph(tx store.WriteTx, stack string, graph dependson.Graph) {
	if len(graph) == 0 {
		tx.Add(dependson.Stacks.Delete(stack))
	} else {
		tx.Add(dependson.Stacks.Put(stack, graph))
	}
}
