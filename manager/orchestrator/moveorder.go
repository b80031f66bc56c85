package orchestrator

import (
	"cmp"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specdefault"
	"skein/manager/store"
)

// This file owns one rule: whether a task that moves may run beside its successor.

// moveOrder is the order in which a running task hands over to its successor on another node.
func (v *serviceView) moveOrder(t *store.Task) swarm.UpdateOrder {
	switch {
	case !v.asked(t), v.drained(t) && v.opts.drainOrder != "":
		return v.drainOrder()
	case v.namesStopFirst():
		return swarm.UpdateOrderStopFirst
	}
	// The task could stay where it is, so its move must not cost an outage that its owner has never asked for.
	return swarm.UpdateOrderStartFirst
}

// drainOrder is the order for a task that has to go, because its node is drained or it is unhealthy.
func (v *serviceView) drainOrder() swarm.UpdateOrder {
	return v.allowedOrder(cmp.Or(v.opts.drainOrder, v.orderInForce(specdefault.UpdateConfig(v.svc.Spec.UpdateConfig).Order)))
}

// namesStopFirst reports whether the service is stop-first because its file says so, and not by default.
func (v *serviceView) namesStopFirst() bool {
	isStopFirst := specdefault.UpdateConfig(v.svc.Spec.UpdateConfig).Order == swarm.UpdateOrderStopFirst
	return isStopFirst && v.rules().NamedStopFirst
}
