// Package relays has the leader measure the paths of an encrypted cluster, to find nodes that should not need a relay. Package apps makes a
// condition of what it finds.
package relays

import (
	"context"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/relayed"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/encryption"
	"skein/runtime/aligned"
)

const (
	// tick is the time between the two measurements that must find a pair. It outlasts a join, a key change and a daemon's restart.
	tick = 30 * time.Second
	// quietEvery is the time between measurements while they find nothing, and the number of nodes stays the same.
	quietEvery = 5 * time.Minute
)

// Watcher is safe for concurrent use.
type Watcher struct {
	env feature.Env

	mu      sync.Mutex
	lasting []relayed.Pair // found by the last two measurements
	latest  []relayed.Pair // found by the last one
	isClear bool           // the last two have found nothing

	// Only lead uses these.
	measuredAt    time.Time
	measuredNodes int
}

// New starts nothing.
func New(env feature.Env) *Watcher { return &Watcher{env: env} }

// Feature measures while this manager leads.
func (w *Watcher) Feature() feature.Feature { return feature.Feature{Name: "relays", Lead: w.lead} }

// Found returns the pairs that stay relayed although they should be direct. If there are none, isClear says whether that is settled.
func (w *Watcher) Found() (pairs []relayed.Pair, isClear bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lasting, w.isClear
}

func (w *Watcher) lead(ctx context.Context) error {
	defer w.forget()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(tick):
		}

		if err := w.step(ctx, time.Now()); err != nil && ctx.Err() == nil {
			w.env.Log.Warn("cannot measure the paths between nodes", "err", err)
		}
	}
}

// forget ends a term. The next one may find other paths.
func (w *Watcher) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lasting = nil
	w.latest = nil
	w.isClear = false
}

func (w *Watcher) step(ctx context.Context, now time.Time) error {
	var isEncrypted bool
	var nodes int
	err := w.env.Store.View(func(tx store.ReadTx) {
		isEncrypted = encryption.Of(tx) != api.Encryption_OFF
		nodes = len(tx.Nodes())
	})
	if err != nil {
		return err
	}

	if !isEncrypted || nodes < 2 {
		w.measuredNodes = 0
		w.note(nil)
		return nil
	}

	_, isClear := w.Found()
	if isClear && nodes == w.measuredNodes && now.Sub(w.measuredAt) < quietEvery {
		return nil
	}

	pairs, err := w.measure(ctx)
	if err != nil {
		return err
	}
	w.measuredAt = now
	w.measuredNodes = nodes
	w.note(pairs)
	return nil
}

func (w *Watcher) note(pairs []relayed.Pair) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lasting = relayed.Lasting(w.latest, pairs)
	w.isClear = len(w.latest) == 0 && len(pairs) == 0
	w.latest = pairs
}

func (w *Watcher) measure(ctx context.Context) ([]relayed.Pair, error) {
	status, err := w.env.Control.NetStatus(ctx, &api.ListRequest{})
	if err != nil {
		return nil, err
	}
	var rows []endpoint.NetStatusRow
	for _, n := range status.Nodes {
		rows = append(rows, endpoint.NetStatusRow{
			NodeID: n.NodeId, Hostname: n.Hostname, Addr: n.Addr, Table: api.MeshTable, Live: n.Live, Site: n.Site, BehindNAT: n.BehindNat,
		})
	}

	measured, err := w.env.Control.NetCheck(ctx, &api.NetCheckRequest{Paths: true, Nodes: relayed.Sources(rows)})
	if err != nil {
		return nil, err
	}
	var paths []endpoint.NetPath
	for _, n := range measured.Nodes {
		for _, p := range n.Paths {
			lost := p.Sent - min(p.Sent, p.Answered)
			paths = append(paths, endpoint.NetPath{From: n.Hostname, To: p.PeerName, Relay: p.RelayName, Encrypted: p.Encrypted, Sent: p.Sent, Lost: lost})
		}
	}
	return relayed.Unexpected(rows, paths), nil
}
