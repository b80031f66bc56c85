package proxy

import (
	"cmp"
	"errors"
	"net/http"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/proxy/learned"
	"skein/agent/proxy/queue"
	"skein/manager/api/route"
)

// This file has a request's wait for a place, under max-concurrency or a learned limit.

const (
	// testPatience outlasts the sender of a test request, which is to see a task that hangs as such.
	testPatience = 10 * time.Second
	// crashNotice is how long the news of a crashed task may take to reach this node.
	crashNotice = 3 * time.Second
	// longestLearnedWait is for clients that never give up. It is the default of a route's timeout.
	longestLearnedWait = time.Minute
	// retryAfter is in seconds.
	retryAfter = "5"

	// catchUpFactor times the length of a hold is what a service at 90 % of its capacity needs to work the held requests off.
	catchUpFactor = 9
	maxExtraWait  = 30 * time.Second
)

var errOverloaded = &refusal{http.StatusServiceUnavailable, "the service is overloaded: try again in a moment"}

// awaitPlace returns a place at the task that the ticket has chosen. It returns neither a place nor an error if the request has to draw again.
func (x *exchange) awaitPlace(t *ticket, heldSince time.Time) (*queue.Place, error) {
	traffic := x.to.service.traffic
	now := time.Now()
	x.queuedAt = cmp.Or(x.queuedAt, heldSince, now)

	// The time that it was held, or has spent at another task, does not count.
	patience := x.queueTimeout() + traffic.backlog.extraWait(now) - x.queuedFor
	if t.isTest {
		patience = max(patience, testPatience)
	}

	request := queue.Request{
		Choose:   t.choose,
		Kind:     t.kind(),
		Lane:     x.queueLane(),
		Arrived:  x.queuedAt,
		Deadline: now.Add(patience),
		Overtime: x.overtime(),
	}
	place, err := x.enterQueue(request, t.drawn)
	x.queuedFor += time.Since(now)
	if errors.Is(err, queue.ErrNoTask) {
		return nil, nil
	}

	hasLeft := x.in.Context().Err() != nil || err == nil && place.WasAwaited && x.clientHasClosed()
	if err == nil && !hasLeft {
		x.hasWaited = x.hasWaited || place.WasAwaited
		x.to = t.to
		return place, nil
	}

	place.Free()
	if !t.isTest {
		traffic.countUnplaced(t.drawn.revision, x.lane, hasLeft)
	}
	if hasLeft {
		return nil, errClientGone
	}
	x.to.totals.shed.Add(1)
	return nil, errOverloaded
}

// enterQueue enters again for as long as a learned limit does not shed yet. The request keeps its rank, and the version that it has drawn.
func (x *exchange) enterQueue(request queue.Request, drawn *backend) (*queue.Place, error) {
	waiting := &x.to.service.traffic.queue
	if !x.needsLearnedPlace(x.to) {
		return waiting.Enter(x.in.Context(), request)
	}

	began := time.Now()
	shedsAt := request.Deadline
	for {
		// The limit has to hear that requests wait, so a long wait has several rounds.
		round := learned.QueueTimeout
		if left := time.Until(shedsAt); left > 0 {
			round = min(round, left)
		}
		request.Deadline = time.Now().Add(round)
		place, err := waiting.Enter(x.in.Context(), request)

		now := time.Now()
		if wasFree := err == nil && !place.WasAwaited; !wasFree && !errors.Is(err, queue.ErrNoTask) {
			x.page.limit.Waited(now, x.sideOf(x.to, drawn))
		}

		mayGoOn := now.Before(shedsAt) || !x.page.limit.Sheds() && now.Sub(began) < longestLearnedWait
		if !errors.Is(err, queue.ErrTimeout) || !mayGoOn {
			return place, err
		}
	}
}

func (x *exchange) queueTimeout() time.Duration {
	if x.needsLearnedPlace(x.to) {
		return learned.QueueTimeout
	}
	return x.to.QueueTimeout
}

// overtime returns how much longer than the route's queue-timeout the request may wait.
func (x *exchange) overtime() time.Duration {
	longer := x.to.ScriptQueueTimeout - x.to.QueueTimeout
	if longer > 0 && x.lane == route.LaneSite && isScriptOrStyle(x.in) {
		return longer
	}
	return 0
}

// awaitCrashNotice reports whether the task that has refused a queued request leaves rotation, so that the request can be held.
// A crash frees the task's places before this node hears of it. In that moment, the whole queue would run into the closed port.
func (x *exchange) awaitCrashNotice(err error) bool {
	if !x.hasWaited || !errors.Is(err, errConnect) {
		return false
	}

	timeout := time.After(min(x.proxy.crashNotice, x.to.Hold))
	for {
		table := x.proxy.table.Load()
		if x.backend.retired.Load() {
			return true
		}

		select {
		case <-table.replaced:
		case <-timeout:
			return false
		case <-x.in.Context().Done():
			return false
		}
	}
}

// clientHasClosed asks the kernel. The server of HTTP/1 notices the end of a connection only once the request's body has been read.
func (x *exchange) clientHasClosed() bool {
	client := connOf(x.in)
	if x.in.ProtoMajor != 1 || client == nil {
		return false
	}

	socket, ok := client.unwrap().(syscall.Conn)
	if !ok {
		return false
	}

	closed := 0
	err := withFD(socket, func(fd int) (err error) {
		closed, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		return err
	})
	return err == nil && closed > 0
}

// backlog is what a time without a ready task leaves behind. The held requests all reach the queue at once, and delay those after them by
// up to that time. That is no overload, so they may wait that much longer.
type backlog struct {
	mu sync.Mutex
	// The last hold lasted from began to ended. Holds that overlap are one.
	began, ended time.Time
	held         int
}

// beginHold is called again, with the same time, by a request that has found its task still starting.
func (b *backlog) beginHold(since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.held == 0 && since.After(b.ended) {
		b.began = since
	}
	b.held++
}

func (b *backlog) endHold(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.held--
	b.ended = now
}

func (b *backlog) extraWait(now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()

	// A new request may find the task before the held ones wake.
	if b.held > 0 {
		b.ended = now
	}

	extra := min(b.ended.Sub(b.began), maxExtraWait)
	if now.Sub(b.ended) > catchUpFactor*extra {
		return 0
	}
	return extra
}

// giveUp is for when the longer wait makes tasks work for clients that leave.
func (b *backlog) giveUp() {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.held == 0 {
		b.began = b.ended
	}
}
