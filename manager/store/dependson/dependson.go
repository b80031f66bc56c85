// Package dependson holds the depends_on of the services in force. Deploys write it. It is no part of a spec, so a
// change of it restarts no task, runs no hook and makes no revision of a service.
package dependson

import (
	"maps"
	"slices"

	"skein/manager/store"
)

// Stacks has a graph for each stack that uses depends_on, by the name of the stack.
const Stacks store.Collection[Graph] = "depends-on"

// Graph maps the name of a service to the names of those that it depends on. Any of them may have been removed since.
type Graph map[string][]string

// Of returns the graph of a stack. One that does not decode counts as empty: it must not keep tasks from starting or stopping.
func Of(tx store.ReadTx, stack string) (graph Graph) {
	if stack != "" {
		_ = store.Try(func() { graph = Stacks.Get(tx, stack).Value })
	}
	return graph
}

// All returns the sorted names of what a service depends on, directly or through others. A service that is part of a cycle depends on
// nothing, so no two services ever wait for each other or excuse each other.
func (g Graph) All(service string) []string {
	if len(g[service]) == 0 {
		return nil
	}
	found := map[string]bool{}
	for queue := slices.Clone(g[service]); len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !found[name] {
			found[name] = true
			queue = append(queue, g[name]...)
		}
	}
	if found[service] {
		return nil
	}
	return slices.Sorted(maps.Keys(found))
}

// NeededBy returns the names of all that some services depend on. Those stop after them.
func (g Graph) NeededBy(services []*store.Service) map[string]bool {
	needed := map[string]bool{}
	for _, svc := range services {
		for _, name := range g.All(svc.Name) {
			needed[name] = true
		}
	}
	return needed
}
