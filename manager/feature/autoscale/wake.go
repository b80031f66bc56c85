package autoscale

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
)

// wakeOnRequests starts a service that is at zero as soon as a request waits for it. It runs beside the rounds, which wait for slow nodes.
func (a *autoscaler) wakeOnRequests(ctx context.Context) {
	for held := a.proxies.Held(); ; {
		select {
		case <-ctx.Done():
			return
		case <-held:
			held = a.proxies.Held()
		}
		versions := map[*store.Service]uint64{}
		a.Store.View(func(tx store.ReadTx) {
			for _, id := range adjusted.Scales.Names(tx, "") {
				var doc store.Document[adjusted.Scale]
				if store.Try(func() { doc = adjusted.Scales.Get(tx, id) }) != nil {
					continue // each round logs it
				}
				if svc := tx.Service(doc.Name); svc != nil && doc.Value.Replicas == 0 && doc.Value.Revision == svc.Revision && !decision.Frozen(tx, svc) {
					versions[svc] = doc.Version
				}
			}
		})
		var txns []*api.Txn
		for svc, version := range versions {
			if a.proxies.Traffic(svc.Id).Held > 0 {
				txns = append(txns, unlessChanged(svc.Id, svc, scaleTo(svc, version, 0, 1, "a request waits", time.Now())))
			}
		}
		a.commit(ctx, txns)
	}
}
