package certificates

import (
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/backoff"
	"skein/runtime/instant"
)

const (
	// passPause gathers changes, since a pass reads all routes.
	passPause = 100 * time.Millisecond
	// errorPause keeps a store that takes no writes from making a busy loop.
	errorPause = 5 * time.Second
	// maxSleep bounds the effect of a clock that is set, or a machine that is suspended.
	maxSleep = time.Hour
)

// schedule is what a leader knows of its jobs.
type schedule struct {
	running map[string]bool  // by host
	visits  map[string]visit // by host: the last one since its last job began
	places  places
	budget  budget
}

// lead starts a job for each host that is due, and never two for one.
func (k *keeper) lead(ctx context.Context) error {
	used := func(tx store.ReadTx) bool { return tx.Document(accounts.ID(accountName)) != nil }
	if err := feature.Await(ctx, k.Store, used, store.KindDocument); err != nil {
		return err
	}
	w := k.Store.Watch(store.KindDocument, store.KindService, store.KindCluster)
	defer w.Close()
	var jobs sync.WaitGroup
	defer jobs.Wait()
	jobs.Go(func() { k.admit(ctx) })
	visits := make(chan visit)
	jobs.Go(func() { k.lookUpVisited(ctx, visits) })
	s := &schedule{running: map[string]bool{}, visits: map[string]visit{}, places: newPlaces()}
	done, timer := make(chan string, maxOpen), time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case name := <-done:
			delete(s.running, name)
		case v := <-visits:
			s.visits[v.host] = v
		case <-s.places.freed:
		case <-timer.C:
		case <-w.C():
			if keys, overflow := w.Take(); !overflow && !slices.ContainsFunc(keys, matters) {
				continue
			}
		}
		due, wake := k.dueJobs(s, time.Now())
		for _, j := range due {
			jobs.Go(func() {
				if err := j.run(ctx); err != nil && ctx.Err() == nil {
					k.Log.Warn("cannot store the state of a certificate", "host", j.name, "error", err)
					_ = backoff.Sleep(ctx, errorPause)
				}
				s.places.free()
				done <- j.name
			})
		}
		timer.Reset(time.Until(wake))
		if err := backoff.Sleep(ctx, passPause); err != nil {
			return err
		}
	}
}

func matters(key store.Key) bool {
	if _, isPage := routestate.Pages.Name(key); isPage {
		return true
	}
	_, isAccount := accounts.Name(key)
	_, isRecord := records.Name(key)
	_, isOwn := owned.Name(key)
	return key.Kind != store.KindDocument || isAccount || isRecord || isOwn
}

// dueJobs returns the jobs to start, each with a place, and when to look again.
func (k *keeper) dueJobs(s *schedule, now time.Time) (due []*job, wake time.Time) {
	wake = now.Add(maxSleep)
	err := k.Store.View(func(tx store.ReadTx) {
		a, hosts := accounts.Get(tx, accountName), readHosts(tx)
		full := isFull(hosts)
		// Customers' domains come second, so that they do not hold up the hosts of routes.
		for _, domains := range []bool{false, true} {
			for _, h := range hosts {
				hasNoRoom := full && h.version == 0
				if h.Domain != domains || s.running[h.name] || hasNoRoom {
					continue
				}
				what, at := h.next(a, now)
				rationed := what == obtain && h.isRationed(now)
				if rationed {
					at = instant.Latest(at, s.budget.from)
				}

				v, isVisited := s.visits[h.name]
				isEarly := isVisited && what == obtain && at.After(now) && h.takesEarlyOrders(a, now)
				if isEarly {
					at = instant.Earliest(at, instant.Latest(h.Failure.retryAfterVisit(v), s.budget.from))
				}

				switch {
				case what == nothing:
				case at.After(now):
					wake = instant.Earliest(wake, at)
				case len(s.running) < maxOpen && s.places.take():
					s.running[h.name] = true
					delete(s.visits, h.name)
					if rationed || isEarly {
						s.budget.spend(now)
					}
					if isEarly {
						h.beginEarlyOrder(v, now.UTC())
					}
					due = append(due, &job{keeper: k, host: h, settings: a, action: what, places: s.places})
				}
			}
		}
	})
	if err != nil {
		k.Log.Error("no certificate is ordered or renewed", "error", err)
	}
	return due, wake
}
