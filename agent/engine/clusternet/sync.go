package clusternet

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/backoff"
)

// Resync makes the next sync send the full list. Call it when a session with a manager begins.
func (a *Attachments) Resync() {
	a.mu.Lock()
	a.full = true
	a.mu.Unlock()
	a.Changed()
}

// Changed wakes the sync after a container's record changed.
func (a *Attachments) Changed() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Run reports changes to the managers, and periodically the full list, until ctx is done. It calls apply, in a goroutine of its own,
// with the addresses that the managers return for each running container.
func (a *Attachments) Run(ctx context.Context, apply func(context.Context, *api.AttachmentRecord) error) error {
	var work sync.WaitGroup
	defer work.Wait()
	assigned := func(rec *api.AttachmentRecord) {
		work.Go(func() {
			if err := apply(ctx, rec); err != nil {
				a.cfg.Logger.Error("update the cluster network addresses of a running container", "container", rec.Name, "err", err)
			}
		})
	}
	whole := time.NewTicker(attachEvery)
	defer whole.Stop()
	again := time.NewTimer(time.Hour)
	defer again.Stop()
	pauses := backoff.Doubling{First: attachRetryMin, Max: attachRetryMax}
	a.Changed() // what an earlier daemon did not report
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.wake:
		case <-again.C:
		case <-whole.C:
			a.mu.Lock()
			a.full = a.full || len(a.sent) > 0
			a.mu.Unlock()
		}
		again.Stop()
		if err := a.sync(ctx, assigned); err != nil {
			delay := pauses.Next()
			if delay == pauses.First && ctx.Err() == nil {
				a.cfg.Logger.Warn("cannot report standalone containers' endpoints to the managers; retrying", "err", err)
			}
			again.Reset(delay)
			continue
		}
		pauses.Reset()
	}
}

// sync makes what the managers know agree with the records.
func (a *Attachments) sync(ctx context.Context, assigned func(*api.AttachmentRecord)) error {
	if a.cluster == nil {
		return nil
	}
	a.order.Lock()
	defer a.order.Unlock()
	if !a.cluster.Member() {
		a.mu.Lock()
		clear(a.sent)
		a.full = true
		a.mu.Unlock()
		return nil
	}
	r, want := a.syncRequest()
	if !r.Full && len(r.Set)+len(r.Removed) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, addressWait)
	defer cancel()
	reply, err := a.cluster.Attach(ctx, r)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.full = true
		return err
	}
	if r.Full {
		clear(a.sent)
		a.full = false
	}
	for _, id := range r.Removed {
		delete(a.sent, id)
	}
	for _, rec := range reply.Attachments {
		a.sent[rec.Id] = want[rec.Id]
		if rec.Active {
			assigned(rec)
		}
	}
	for _, req := range r.Set {
		if a.sent[req.Id] != req && req.Active {
			a.cfg.Logger.Error("container lost its cluster network addresses; restart it", "container", req.Name)
		}
	}
	return nil
}

// syncRequest returns the changes to send, and all requests by container id.
func (a *Attachments) syncRequest() (*api.AttachRequest, map[string]*api.AttachmentWish) {
	a.mu.Lock()
	pending := maps.Clone(a.pending) // before the records are read: one that is recorded meanwhile is in its record
	a.mu.Unlock()
	want := map[string]*api.AttachmentWish{}
	for _, c := range a.cfg.Containers.All() {
		if r := c.Record(); r.Attached && r.Task == "" {
			if req := a.request(r, !r.State.Clean); len(req.Networks) > 0 {
				want[r.ID] = req
			}
		}
	}
	maps.Copy(want, pending)
	a.mu.Lock()
	defer a.mu.Unlock()
	r := &api.AttachRequest{Full: a.full}
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if r.Full || !proto.Equal(want[id], a.sent[id]) {
			r.Set = append(r.Set, want[id])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(a.sent)) {
		if want[id] == nil {
			r.Removed = append(r.Removed, id)
		}
	}
	return r, want
}
