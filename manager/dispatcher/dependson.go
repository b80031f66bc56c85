package dispatcher

import (
	"slices"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// This file tells nodes what their tasks depend on. They must know beforehand: no manager may be there when a machine shuts down.

// dependsOn returns the value of Assignment.DependsOn.
func (d *Dispatcher) dependsOn(tx store.ReadTx, t *store.Task) []string {
	svc := tx.Service(t.ServiceID)
	if svc == nil {
		return nil
	}
	return d.graphs[svc.Spec.Labels[api.StackLabel]].All(svc.Name)
}

// refreshGraphs reads the graphs of all stacks again, and marks the tasks whose nodes know something else.
func (d *Dispatcher) refreshGraphs(tx store.ReadTx, x *dirty) {
	before := d.graphs
	d.graphs = map[string]dependson.Graph{}
	for _, stack := range dependson.Stacks.Names(tx, "") {
		d.graphs[stack] = dependson.Of(tx, stack)
	}
	for _, svc := range tx.Services() {
		stack := svc.Spec.Labels[api.StackLabel]
		if slices.Equal(before[stack].All(svc.Name), d.graphs[stack].All(svc.Name)) {
			continue
		}
		for _, t := range tx.TasksByService(svc.Id) {
			if e := d.tasks[t.ID]; e != nil {
				e.graphChanged = true
				x.mark(store.KindTask, t.ID)
			}
		}
	}
}
