package dispatcher

import (
	"log/slog"
	"slices"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// While a new version looks worse, proxies send the requests of its routes to the old one. A service without routes is reached by its
// name, where no request can be steered. So its new tasks leave rotation instead.

// refreshWithdrawn notes those versions, and marks the tasks of a service for which they have changed.
func (d *Dispatcher) refreshWithdrawn(tx store.ReadTx, x *dirty) {
	for _, id := range x.keys[store.KindService] {
		revisions := withdrawnRevisions(tx, id)
		if slices.Equal(revisions, d.spread.withdrawn[id]) {
			continue
		}

		delete(d.spread.withdrawn, id)
		if len(revisions) > 0 {
			d.spread.withdrawn[id] = revisions
		}

		for _, t := range tx.TasksByService(id) {
			x.mark(store.KindTask, t.ID)
		}
	}
}

func withdrawnRevisions(tx store.ReadTx, serviceID string) []uint64 {
	svc := tx.Service(serviceID)
	rules := updatestate.Read(tx, serviceID)
	if svc == nil || rules.Recall == nil || len(route.OfSpec(svc.Spec)) > 0 {
		return nil
	}

	if rules.Undecodable != nil {
		slog.Error("connections go to all ready tasks of a service", "service", svc.Name, "err", rules.Undecodable)
	}
	if rules.Recall.Percent > 0 {
		return nil
	}
	return rules.Recall.Revisions
}

func (d *Dispatcher) isWithdrawn(t *store.Task) bool {
	return t.State == api.TaskRunning && slices.Contains(d.spread.withdrawn[t.ServiceID], t.Revision)
}
