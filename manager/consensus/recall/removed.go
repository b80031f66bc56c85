package recall

import (
	"context"
	"sync"
	"time"

	"skein/manager/api/recoverypb"
	"skein/manager/store"
	"skein/manager/store/removedmanagers"
	"skein/runtime/backoff"
)

// askRemovedEvery is about how long a second cluster runs unnoticed.
const askRemovedEvery = 15 * time.Second

// watchRemoved finds out, until ctx ends, whether removed former managers have formed a second cluster. It runs beside the calls to
// this cluster's nodes, so that neither a dead address nor an answer holds those up.
func (r *Recall) watchRemoved(ctx context.Context) {
	for backoff.Sleep(ctx, askRemovedEvery) == nil {
		r.announceToRemoved(ctx)
	}
}

// announceToRemoved never asks a node to follow. It would hear that it was removed, and leave: a drill could end production that way.
func (r *Recall) announceToRemoved(ctx context.Context) {
	var removed []*store.Node
	if err := r.cfg.Store.View(func(tx store.ReadTx) { removed = removedmanagers.List(tx, time.Now()) }); err != nil {
		r.cfg.Log.Warn("read the removed managers", "err", err)
		return
	}

	var mu sync.Mutex
	var living []string
	forEach(removed, func(n *store.Node) {
		// One without a leader finds this cluster by itself, and leaves. After an announcement it would wait for a call instead.
		if !r.leadsFormer(ctx, n) {
			return
		}

		claim := r.ownClaim()
		claim.TakeOver = false
		if r.announce(ctx, claim, n) == recoverypb.Answer_HAS_LEADER {
			mu.Lock()
			defer mu.Unlock()
			living = append(living, n.Hostname)
		}
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	r.livingRemoved = living
}
