package overload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// This file has requests that are slow or cancelled although the app is healthy. They need no worker, and only Node serves them.

// Waiter is a kind of client whose requests wait inside the app.
type Waiter struct {
	purpose           purpose
	shortest, longest time.Duration // until the app responds
	leavesAfter       time.Duration
	leaverPercent     int
	hasOneAddress     bool
	// sharedConnections, if set, carry all requests. Thousands of their own would fill the node's port for all other sites.
	sharedConnections int
}

// The waiters. Those who leave do so before the shortest wait is over.
var (
	LongPolls  = Waiter{purpose: apiCall, shortest: 15 * time.Second, longest: 25 * time.Second, leavesAfter: 12 * time.Second, leaverPercent: 50}
	TypeAhead  = Waiter{purpose: apiCall, shortest: 400 * time.Millisecond, longest: 800 * time.Millisecond, leavesAfter: 280 * time.Millisecond, leaverPercent: 80}
	SlowPages  = Waiter{purpose: navigation, shortest: 10 * time.Second, longest: 30 * time.Second, sharedConnections: 40}
	RudeClient = Waiter{purpose: navigation, shortest: 20 * time.Second, longest: 30 * time.Second, leavesAfter: 4 * time.Second, leaverPercent: 100, hasOneAddress: true}
)

// StartWaiters is like StartPageVisitors. The load is in requests a second.
func (s Site) StartWaiters(ctx context.Context, w Waiter, perSecond Load) (finish func(atLeast time.Duration) Visits) {
	var shared []*tab
	for turn := range w.sharedConnections {
		shared = append(shared, s.openTab(ctx, turn))
	}
	return startArrivals(ctx, atRandom(5, perSecond, 1), func(turn int) Visit { return s.wait(ctx, turn, w, shared) })
}

func (s Site) wait(ctx context.Context, turn int, w Waiter, shared []*tab) Visit {
	random := rand.New(rand.NewPCG(6, uint64(turn)))
	length := w.shortest + time.Duration(random.Int64N(int64(w.longest-w.shortest)))
	isLeaver := random.IntN(100) < w.leaverPercent

	patience := length + Patience
	if isLeaver {
		patience = w.leavesAfter
	}
	ctx, leave := context.WithTimeout(ctx, patience)
	defer leave()

	t := s.openTab(ctx, turn)
	if w.hasOneAddress {
		t.dialer.LocalAddr = nil
	}
	if len(shared) > 0 {
		t = shared[turn%len(shared)]
	}

	visit := visitOf(t.get(ctx, fmt.Sprint("/wait/", length.Milliseconds()), w.purpose))
	// The clock decides, since a dial can notice the deadline before the context does.
	deadline, _ := ctx.Deadline()
	visit.IsCancelled = isLeaver && visit.Err != nil && !time.Now().Before(deadline)
	return visit
}

// Stall has one replica respond to nobody for a while, as in a long pause of its garbage collector. It returns when that is over.
func (s Site) Stall(ctx context.Context, length time.Duration) Visit {
	ctx, leave := context.WithTimeout(ctx, length+Patience)
	defer leave()

	return visitOf(s.openTab(ctx, 0).get(ctx, fmt.Sprint("/stall/", length.Milliseconds()), apiCall))
}
