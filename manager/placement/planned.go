package placement

import (
	"log/slog"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
	"skein/scheduler"
)

// Planned maps the slots of a service, named by its id, to the nodes that the plan of a deploy has shown. Without it the nodes would depend
// on which task happens to start first. It exists while the deploy runs.
const Planned store.Collection[map[uint64]string] = "planned-nodes"

// plannedNodes returns none if the plan cannot be read.
func plannedNodes(view store.ReadTx, service string) (planned map[uint64]string) {
	if err := store.Try(func() { planned = Planned.Get(view, service).Value }); err != nil {
		slog.Error("tasks are placed without their plan", "service", service, "err", err)
	}
	return planned
}

// followPlan gives a slot's first attempt its planned node if it fits there, unless the plan would by now make the spread worse.
func (p *Placement) followPlan(view store.ReadTx, g *group, choices []*choice) {
	if g.Node != "" {
		return
	}
	planned := plannedNodes(view, g.Service)

	// A rollback or a further update may find the plan of the deploy that it cuts short. A slot that has followed it is not where it began.
	svc := view.Service(g.Service)
	rollsBack := svc != nil && swarm.UpdateState(svc.UpdateStatus.GetState()) == swarm.UpdateStateRollbackStarted
	followsUnfinished := rollsBack || svc != nil && svc.Lineage.GetKeepsPrevious()

	var destinations []string // of slots that change their node, or have
	for _, c := range choices {
		one := g.Group
		one.Node = planned[c.task.Slot]
		one.Count = 1
		if one.Node == "" || c.task.Restarts.GetAttempts() > 0 || p.isUnfit(one.Node) {
			continue
		}
		p.countOld(c, one.Node)
		if len(p.sched.Place(&one)) == 0 {
			p.countOld(c, "")
			continue
		}
		c.node = one.Node
		if c.old != nil && (c.old.NodeID != c.node || followsUnfinished) {
			destinations = append(destinations, c.node)
		}
	}
	// Scaling, a rollback or a node that came back may have outdated the plan.
	slices.Sort(destinations)
	outdated := slices.ContainsFunc(slices.Compact(destinations), func(node string) bool { return p.hasBetterNode(g, node) })
	if outdated {
		for _, c := range choices {
			p.revoke(g, c)
		}
	}
}

// hasBetterNode reports whether a task of the group that was just given a node would fit on a less crowded one.
func (p *Placement) hasBetterNode(g *group, node string) bool {
	if g.Strategy != scheduler.Spread || g.shares.Exists() {
		return false
	}
	p.sched.Release(g.on(node))
	defer p.sched.Hold(g.on(node))
	one := g.Group
	one.Count = 1
	best := p.sched.Place(&one)
	if len(best) == 0 {
		return false
	}
	p.sched.Release(g.on(best[0]))
	return p.lessCrowded(g, best[0], node)
}
