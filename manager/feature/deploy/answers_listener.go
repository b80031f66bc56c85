// This file fetches counts and sends test requests for the passes of one deploy. A pass runs inside a view of the store and can do neither.

package deploy

import (
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
)

const (
	// testWait is how long a deploy pauses for test requests. By then they have reached their tasks, and a later pass takes slow answers.
	testWait = 100 * time.Millisecond
	// testPause lies between two rounds of test requests to the new version.
	testPause = time.Second
)

// listener lasts for one deploy under one leader.
type listener struct {
	answers.Source
	watches map[string]*watch // by service id
	queued  []*testRound

	turn     chan struct{}   // admits one pass at a time
	holders  int             // guarded by the mutex of listeners
	lifetime context.Context // of test requests, which may outlast the pass that sends them
	cancel   func()
	sending  sync.WaitGroup
}

// listeners lets the request that starts a deploy share a listener with the goroutine that drives it. Either may make the first pass.
type listeners struct {
	source   answers.Source
	mu       sync.Mutex
	byDeploy map[string]*listener
}

// hold returns the listener of a deploy. It ends when all holders have released it.
func (all *listeners) hold(deployID string) (_ *listener, release func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.byDeploy[deployID]
	if l == nil {
		l = &listener{Source: all.source, turn: make(chan struct{}, 1)}
		l.lifetime, l.cancel = context.WithCancel(context.Background())
		all.byDeploy[deployID] = l
	}
	l.holders++
	return l, func() {
		all.mu.Lock()
		l.holders--
		last := l.holders == 0
		if last {
			delete(all.byDeploy, deployID)
		}
		all.mu.Unlock()
		if last {
			l.cancel()
			l.sending.Wait()
		}
	}
}

type testRound struct {
	answers.Round
	final         bool                     // only new tasks served when it was sent
	circumstances answers.Circumstances    // at that time
	done          chan struct{}            // closed when counts is set
	counts        map[string]answers.Count // by route
}

// ended reports whether a round, which may be nil, has its counts.
func (r *testRound) ended() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

func (l *listener) watch(serviceID string) *watch {
	if l.watches[serviceID] == nil {
		l.watches[serviceID] = &watch{tests: map[string]*answers.Series{}}
	}
	return l.watches[serviceID]
}

// readTraffic fetches the counts of the deploy's routed services.
func (l *listener) readTraffic(s *store.Store, deployID string) error {
	if l.watches == nil {
		var target revision
		if err := s.View(func(tx store.ReadTx) { target = revisions.Get(tx, deployID).Value }); err != nil {
			return err
		}
		l.watches = map[string]*watch{}
		for _, svc := range target.Services {
			if l.Traffic != nil && len(route.OfSpec(svc.Spec)) > 0 {
				l.watch(svc.ID)
			}
		}
	}
	for id, w := range l.watches {
		w.traffic = l.Traffic(id)
	}
	return nil
}

func (l *listener) queue(round answers.Round) *testRound {
	r := &testRound{Round: round, done: make(chan struct{})}
	l.queued = append(l.queued, r)
	return r
}

// testNewVersion queues a round for the routes that the old version was asked on, if one is due.
func (l *listener) testNewVersion(tx store.ReadTx, svc *store.Service, c *comparison, final bool, now time.Time) {
	w := l.watch(svc.Id)
	if w.newTests != nil || now.Before(w.nextTests) || w.witness == nil {
		return
	}
	round := l.PlanRound(tx, svc.Id)
	round.Routes = slices.DeleteFunc(round.Routes, func(r route.Route) bool { return c.Tests[r.String()].Requests == 0 })
	w.newTests = l.queue(round)
	w.newTests.final = final
	w.newTests.circumstances = w.circumstances
	if len(round.Routes) == 0 {
		w.untestable = true
	}
}

// sendQueued sends the rounds that a pass has asked for, and reports whether there were any.
func (l *listener) sendQueued(ctx context.Context) bool {
	rounds := l.queued
	if len(rounds) == 0 {
		return false
	}
	l.queued = nil
	for _, r := range rounds {
		l.sending.Go(func() {
			r.counts = l.Send(l.lifetime, r.Round)
			close(r.done)
		})
	}
	wait, cancel := context.WithTimeout(ctx, testWait)
	defer cancel()
	for _, r := range rounds {
		select {
		case <-r.done:
		case <-wait.Done():
		}
	}
	return true
}
