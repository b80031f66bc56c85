package previews

import (
	"context"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/feature/deploy"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
	"skein/runtime/backoff"
)

const (
	interval = 2 * time.Second // between two looks at traffic and dates
	// minPause bounds the rounds that requests and starting tasks can cause.
	minPause = 100 * time.Millisecond
)

// use is when a preview was last asked for or changed. A new leader counts from its first look.
type use struct {
	last   time.Time
	events uint64 // requests and revisions so far
}

// watch has previews sleep, wake and end.
func (s Previews) watch(ctx context.Context) error {
	anyPreview := func(tx store.ReadTx) bool { return len(records.Names(tx, "")) > 0 }
	for {
		if err := feature.Await(ctx, s.Store, anyPreview, store.KindDocument); err != nil {
			return err
		}
		if err := s.rounds(ctx); err != nil {
			return err
		}
	}
}

// rounds returns when there is no preview.
func (s Previews) rounds(ctx context.Context) error {
	tasks := s.Store.Watch(store.KindTask)
	defer tasks.Close()
	uses := map[string]*use{}
	for {
		held := s.Held()
		tasks.Discard()
		var started <-chan struct{}
		if waking := s.round(ctx, uses); waking {
			started = tasks.C()
		}
		if err := backoff.Sleep(ctx, minPause); err != nil || len(uses) == 0 {
			return err
		}
		select {
		case <-ctx.Done():
		case <-held:
		case <-started:
		case <-time.After(interval):
		}
	}
}

// round reports whether a service waits for another to wake. What the store refuses is decided anew in the next one.
func (s Previews) round(ctx context.Context, uses map[string]*use) (waking bool) {
	var stacks []string
	var services map[string][]*store.Service
	var txns []*api.Txn
	s.Store.View(func(tx store.ReadTx) {
		stacks, services = records.Names(tx, ""), servicesByStack(tx)
		txns = append(txns, &api.Txn{Changes: forgetSleepers(tx)})
	})
	maps.DeleteFunc(uses, func(stack string, _ *use) bool { _, exists := slices.BinarySearch(stacks, stack); return !exists })
	for _, stack := range stacks {
		if uses[stack] == nil {
			uses[stack] = &use{last: time.Now()}
		}
		needed := s.observe(uses[stack], services[stack])
		err := s.Store.View(func(tx store.ReadTx) {
			changes, waits := decide(tx, stack, services[stack], uses[stack], needed)
			txns, waking = append(txns, &api.Txn{Changes: changes}), waking || waits
		})
		if err != nil {
			s.Log.Error("a preview neither sleeps nor ends", "preview", stack, "err", err)
		}
	}
	for part := range slices.Chunk(slices.DeleteFunc(txns, func(t *api.Txn) bool { return len(t.Changes) == 0 }), 32) {
		if _, _, err := s.Store.Batch(ctx, part); err != nil && ctx.Err() == nil {
			s.Log.Warn("store the states of previews", "err", err)
		}
	}
	return waking
}

// observe reports whether a preview must run: a request is open, or it has no route by which one could wake it.
func (s Previews) observe(u *use, services []*store.Service) (needed bool) {
	var events uint64
	routed := false
	for _, svc := range services {
		if events += svc.Revision; len(route.Of(svc.Spec.Labels)) > 0 {
			traffic := s.Traffic(svc.Id)
			events, routed, needed = events+traffic.Total.Requests, true, needed || traffic.InFlight > 0
		}
	}
	if events != u.events {
		*u = use{time.Now(), events}
	}
	return needed || !routed
}

func decide(tx store.ReadTx, stack string, services []*store.Service, u *use, needed bool) (changes []*api.Change, waking bool) {
	doc, now, frozen := records.Get(tx, stack), time.Now(), decision.Frozen(tx, nil)
	switch {
	case doc.Version == 0 || doc.Value.Removing:
		return nil, false
	case ledger.Busy(tx, stack): // it wakes the services by itself
		u.last = now
		return nil, false
	case now.After(doc.Value.Ends) && !frozen && deploy.Locked(tx, stack) == nil:
		return beginRemoval(doc), false
	}
	var asleep, awake []*store.Service
	for _, svc := range services {
		if adjusted.Asleep(tx, svc) {
			asleep = append(asleep, svc)
		} else if svc.Spec.Mode.Replicated != nil {
			awake = append(awake, svc)
		}
	}
	if needed {
		u.last = now
	}
	switch {
	case now.Sub(u.last) >= doc.Value.Idle && !frozen && awake != nil:
		changes = append(changes, deploy.ExpectNone(tx, stack))
		for _, svc := range awake {
			changes = append(changes, adjusted.Sleepers.Put(svc.Id, svc.Revision))
		}
	case asleep != nil && (needed || awake != nil):
		waiting := deploy.Waiting(tx, stack)
		for _, svc := range asleep {
			if waking = waking || waiting[svc.Name]; !waiting[svc.Name] {
				changes = append(changes, adjusted.Sleepers.Delete(svc.Id))
			}
		}
	}
	return changes, waking
}

// forgetSleepers deletes the documents of services that are gone.
func forgetSleepers(tx store.ReadTx) (changes []*api.Change) {
	for _, id := range adjusted.Sleepers.Names(tx, "") {
		if tx.Service(id) == nil {
			changes = append(changes, adjusted.Sleepers.Delete(id))
		}
	}
	return changes
}
