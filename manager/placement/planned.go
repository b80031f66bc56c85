package placement

import (
	"log/slog"
	"skein/manager/store"
)

// Planned maps the slots of a service, named by its id, to the nodes that the plan of a deploy has shown. Without it the nodes would depend
// on which task happens to start first. It exists while the deploy runs.
const Planned store.Collection[map[uint64]string] = "planned-nodes"

// place returns nodes for the first tasks of a group, which it reorders. A slot's first attempt gets its planned node if it fits there.
func (p *Placement) place(view store.ReadTx, g *group) []string {
	if g.Node != "" {
		return p.sched.Place(&g.Group)
	}
	var planned map[uint64]string
	if err := store.Try(func() { planned = Planned.Get(view, g.Service).Value }); err != nil {
		slog.Error("tasks are placed without their plan", "service", g.Service, "err", err)
	}
	var nodes []string
	for i, t := range g.tasks {
		if planned[t.Slot] == "" || t.Restarts.GetAttempts() > 0 {
			continue
		}
		one := g.Group
		if one.Node, one.Count = planned[t.Slot], 1; len(p.sched.Place(&one)) == 1 {
			g.tasks[i], g.tasks[len(nodes)] = g.tasks[len(nodes)], t
			nodes = append(nodes, one.Node)
		}
	}
	rest := g.Group
	rest.Count -= len(nodes)
	return append(nodes, p.sched.Place(&rest)...)
}
