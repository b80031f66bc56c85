package dispatcher

import (
	"log/slog"
	"time"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// unhealthyOrders has the orders for unhealthy tasks, by service and task. Only services with such a task are in it.
type unhealthyOrders map[string]map[string]api.UnhealthyOrder

// note enters the service of a task that has changed, if that is unhealthy. The task may be nil.
func (u unhealthyOrders) note(t *store.Task) {
	if t != nil && orchestrator.Unhealthy(t.Status) && u[t.ServiceID] == nil {
		u[t.ServiceID] = map[string]api.UnhealthyOrder{}
	}
}

// of returns what the node of a task is told.
func (u unhealthyOrders) of(t *store.Task) api.UnhealthyOrder {
	if order, decided := u[t.ServiceID][t.ID]; decided {
		return order
	}
	return api.UnhealthyOrder_ASK_LEADER
}

// refreshUnhealthy decides anew on the unhealthy tasks. Their orders depend on their siblings, so they change without the task.
func (d *Dispatcher) refreshUnhealthy(tx store.ReadTx) {
	for service, before := range d.spread.unhealthy {
		var orders map[string]api.UnhealthyOrder
		if svc := tx.Service(service); svc != nil {
			// This reads the records of the service's volumes. One that does not decode must not end the round, which serves all nodes.
			if err := store.Try(func() { orders = orchestrator.TriageOf(tx, svc, time.Now()).Orders }); err != nil {
				slog.Error("the unhealthy tasks of a service get no new orders", "service", svc.Name, "err", err)
				continue
			}
		}
		d.spread.unhealthy[service] = orders
		if len(orders) == 0 {
			delete(d.spread.unhealthy, service)
		}
		for id, order := range orders {
			if e := d.tasks[id]; e != nil && order != before[id] {
				d.touch(e, id)
			}
		}
	}
}
