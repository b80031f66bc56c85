package alerts

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"skein/manager/api/alert"
	"skein/manager/feature/webhook"
	"skein/manager/store"
)

// heartbeats tell someone outside that the cluster lives. They are not queued like alerts: a late one would be a lie.
type heartbeats struct {
	server
	last  map[string]time.Time // by receiver
	posts sync.WaitGroup
}

func (h *heartbeats) send(ctx context.Context, now time.Time) {
	last := map[string]time.Time{}
	h.Store.View(func(tx store.ReadTx) {
		for _, name := range receivers.Names(tx, "") {
			var r alert.Receiver
			if store.Try(func() { r = receivers.Get(tx, name).Value }) != nil || r.Heartbeat == 0 {
				continue
			}
			if last[name] = h.last[name]; now.Sub(last[name]) > r.Heartbeat-tick/2 {
				last[name] = now
				body, _ := json.Marshal(alert.Notification{Text: "the cluster has a leader", Cluster: tx.Cluster().GetId()})
				h.posts.Go(func() {
					h.beat(ctx, webhook.Message{URL: r.URL, Body: body, Time: now, Object: "receiver " + name, ByAdmin: true})
				})
			}
		}
	})
	h.last = last
}

func (h *heartbeats) beat(ctx context.Context, m webhook.Message) {
	err := h.Linearize(ctx) // a leader that is cut off may not know yet
	if err == nil {
		err = h.post(ctx, h.Store, m)
	}
	if err != nil && ctx.Err() == nil {
		h.Log.Warn("a heartbeat was not sent", "to", m.Object, "err", err)
	}
}
