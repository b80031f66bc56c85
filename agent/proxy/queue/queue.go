// Package queue lets requests wait for a place at a task. Lanes share the time of the places, and within a lane the oldest goes first.
// Some requests may wait beyond their deadline, in overtime, for the places that the others leave.
//
// It knows no HTTP. Each request brings a function that chooses among the tasks, and the queue calls that whenever the
// answer may have changed. A freed place goes straight to a waiting request, so a newcomer cannot take it first.
package queue

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// MaxWaiting bounds the requests in one lane. Under a common bound, newcomers would leave no room for the requests of admitted pages.
const MaxWaiting = 1024

// The reasons why a request gets no place, beside the end of its context.
var (
	ErrFull    = errors.New("the queue is full")
	ErrTimeout = errors.New("no place became free in time")
	ErrNoTask  = errors.New("none of the request's tasks is left")
)

// Task counts the places that are taken at one task. It belongs to one Queue.
type Task struct{ taken atomic.Int32 }

// Taken cannot change during a call of Request.Choose.
func (t *Task) Taken() int { return int(t.taken.Load()) }

// Request asks for one place.
type Request struct {
	// Choose returns a task that has room. If there is none, it says whether there is a task to wait for. It is called under the queue's
	// lock, also by other goroutines, but never after Enter has returned.
	Choose func() (task *Task, mayWait bool)
	// Kind is comparable, and equal for requests that would choose alike. Only the first in turn is asked.
	Kind any
	Lane Lane
	// Arrived is the request's rank in its lane, which it keeps if it has to enter again.
	Arrived  time.Time
	Deadline time.Time
	// Overtime is how long it may go on waiting after Deadline, with a lower priority.
	Overtime time.Duration
}

// Queue has the waiting requests of one service. The zero value is empty.
type Queue struct {
	mu           sync.Mutex
	lanes        [laneCount]lane
	kinds        map[any]*kind
	round        uint64 // of dispatch
	blockedKinds int    // in that round
}

type kind struct {
	waiting   int
	blockedIn uint64 // the last round in which it found no room
}

type waiter struct {
	Request
	kind    *kind
	element *list.Element // nil once it has left the queue
	given   chan *Place   // capacity 1; nil stands for ErrNoTask

	isInOvertime bool
}

// Place is the right to have one request open at a task.
type Place struct {
	// WasAwaited is false if the place was free when the request came.
	WasAwaited bool

	queue *Queue
	lane  *lane
	task  *Task // nil once it is free
}

// Enter returns a place at the task that Choose has named last. The caller must free it.
func (q *Queue) Enter(ctx context.Context, r Request) (*Place, error) {
	place, w, err := q.takeOrLineUp(r)
	if w == nil {
		return place, err
	}

	place, err = q.await(ctx, w)
	switch {
	case ctx.Err() != nil:
		place.Free()
		return nil, ctx.Err()
	case place == nil:
		return nil, err
	}

	place.WasAwaited = true
	return place, nil
}

// await returns when the request has left the queue. Its error counts only if there is no place.
func (q *Queue) await(ctx context.Context, w *waiter) (*Place, error) {
	timeout := time.NewTimer(time.Until(w.Deadline))
	defer timeout.Stop()

	for {
		select {
		case place := <-w.given:
			return place, ErrNoTask
		case <-ctx.Done():
			return q.leave(w), ctx.Err()
		case <-timeout.C:
		}

		if !q.beginOvertime(w) {
			return q.leave(w), ErrTimeout
		}
		timeout.Reset(time.Until(w.Deadline.Add(w.Overtime)))
	}
}

// takeOrLineUp sets exactly one of its results.
func (q *Queue) takeOrLineUp(r Request) (*Place, *waiter, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if isFirst := q.kinds[r.Kind] == nil; isFirst {
		task, mayWait := r.Choose()
		if task != nil {
			return q.take(task, &q.lanes[r.Lane]), nil, nil
		}
		if !mayWait {
			return nil, nil, ErrNoTask
		}
	}

	if q.lanes[r.Lane].waiting.Len() >= MaxWaiting {
		return nil, nil, ErrFull
	}
	return nil, q.add(r), nil
}

func (q *Queue) take(task *Task, l *lane) *Place {
	task.taken.Add(1)
	l.occupy(1)
	return &Place{queue: q, lane: l, task: task}
}

func (q *Queue) add(r Request) *waiter {
	if q.kinds == nil {
		q.kinds = map[any]*kind{}
	}
	if q.kinds[r.Kind] == nil {
		q.kinds[r.Kind] = &kind{}
	}
	w := &waiter{Request: r, kind: q.kinds[r.Kind], given: make(chan *Place, 1)}
	w.kind.waiting++

	w.element = q.lanes[r.Lane].insert(w)
	return w
}

func (q *Queue) remove(w *waiter) {
	q.lanes[w.Lane].listOf(w).Remove(w.element)
	w.element = nil

	w.kind.waiting--
	if w.kind.waiting == 0 {
		delete(q.kinds, w.Kind)
	}
}

// leave returns the place that the request was given at the last moment, or nil.
func (q *Queue) leave(w *waiter) *Place {
	q.mu.Lock()
	defer q.mu.Unlock()

	// Time alone can make a task eligible, as when its ejection ends.
	q.dispatch()

	if w.element == nil {
		return <-w.given
	}
	q.remove(w)
	return nil
}

// Free passes the place on. It does nothing the second time, or for nil.
func (p *Place) Free() {
	if p == nil {
		return
	}

	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.task == nil {
		return
	}

	p.task.taken.Add(-1)
	p.task = nil
	p.lane.occupy(-1)
	q.dispatch()
}

// Dispatch lets the waiting requests choose again. Call it when the tasks or their limits have changed.
func (q *Queue) Dispatch() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dispatch()
}

func (q *Queue) dispatch() {
	if len(q.kinds) == 0 {
		return
	}

	q.round++
	q.blockedKinds = 0
	for _, next := range q.lanesInTurn() {
		l := &q.lanes[next]
		q.usePasses(l)
		q.offerToAll(&l.waiting)

		// Overtime may take the turn of a new visitor, but not that of a webhook or an API client.
		if q.lanes[LaneOther].waiting.Len()+q.lanes[LaneReaders].waiting.Len() == 0 {
			q.offerToAll(&l.overtime)
		}
	}

	// Those clients may wait for another task than the one that has room.
	for i := range q.lanes {
		q.offerToAll(&q.lanes[i].overtime)
	}
}

// offerToAll passes over the requests that find no room, since later ones may want another task.
func (q *Queue) offerToAll(waiters *list.List) {
	for e := waiters.Front(); e != nil && !q.areAllBlocked(); {
		w := e.Value.(*waiter)
		e = e.Next()
		q.offer(w)
	}
}

func (q *Queue) areAllBlocked() bool { return q.blockedKinds >= len(q.kinds) }

// offer lets a request choose, and reports whether it got a place.
func (q *Queue) offer(w *waiter) bool {
	if w.kind.blockedIn == q.round {
		return false
	}

	task, mayWait := w.Choose()
	switch {
	case task != nil:
		l := &q.lanes[w.Lane]
		if w.isInOvertime {
			l.passes = min(l.passes+1, maxPasses)
		}
		q.remove(w)
		w.given <- q.take(task, l)
	case !mayWait:
		q.remove(w)
		w.given <- nil
	default:
		w.kind.blockedIn = q.round
		q.blockedKinds++
	}
	return task != nil
}

// Len counts the requests that wait, also in overtime, and those that have a place.
func (q *Queue) Len() (waiting, occupied int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for i := range q.lanes {
		waiting += q.lanes[i].waiting.Len() + q.lanes[i].overtime.Len()
		occupied += q.lanes[i].occupied
	}
	return waiting, occupied
}
