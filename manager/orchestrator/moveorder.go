package orchestrator

import (
	"cmp"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specdefault"
	"skein/manager/store"
)

// This file owns one rule: whether a task that moves may run beside its successor.

// moveOrder is the order in which a running task hands over to its successor on another node.
func (p *pass) moveOrder(t *store.Task) swarm.UpdateOrder {
	switch {
	case !p.asked(t), p.drained(t) && p.opts.drainOrder != "":
		return p.drainOrder()
	case p.namesStopFirst():
		return swarm.UpdateOrderStopFirst
	}
	// The task could stay where it is, so its move must not cost an outage that its owner has never asked for.
	return swarm.UpdateOrderStartFirst
}

// drainOrder is the order for a task that has to go, because its node is drained or it is unhealthy.
func (p *pass) drainOrder() swarm.UpdateOrder {
	return p.data.order(cmp.Or(p.opts.drainOrder, specdefault.UpdateConfig(p.svc.Spec.UpdateConfig).Order))
}

// namesStopFirst reports whether the service is stop-first because its file says so, and not by default.
func (p *pass) namesStopFirst() bool {
	isStopFirst := specdefault.UpdateConfig(p.svc.Spec.UpdateConfig).Order == swarm.UpdateOrderStopFirst
	return isStopFirst && p.rules().NamedStopFirst
}
