package queue

import (
	"cmp"
	"container/list"
	"math"
	"slices"
	"time"
)

// Lane is a class of requests.
type Lane int

// The lanes.
const (
	// LaneSite has the requests of the site's own pages.
	LaneSite Lane = iota
	// LaneNavigation has new visitors.
	LaneNavigation
	// LaneOther has webhooks, and what else fits no other lane.
	LaneOther
	// LaneReaders has the programs that only read, such as crawlers.
	LaneReaders

	laneCount = 4
)

// memory is the time after which a lane's use of places has decayed to 1/e.
const memory = 10 * time.Second

// weights are the shares of the places' time that waiting lanes get. A visitor who is let in needs dozens of further requests, and the
// work for the page is wasted if one of them is shed. So newcomers get the least. A crawler gets no more than they do, since it
// always has requests waiting, and would take all of a larger share.
var weights = [laneCount]float64{LaneSite: 8, LaneNavigation: 1, LaneOther: 4, LaneReaders: 1}

// lane has the requests of one class, and the time for which they have lately held places.
type lane struct {
	waiting  list.List // of *waiter, by Arrived
	occupied int

	// See overtime.go.
	overtime list.List // of *waiter, by Arrived
	passes   int

	used   float64 // seconds
	usedAt time.Time
}

// advance must precede each change of occupied. Places count while they are held, or a lane of slow requests could take them all before
// its first one ends.
func (l *lane) advance(now time.Time) {
	kept := math.Exp(-now.Sub(l.usedAt).Seconds() / memory.Seconds())

	l.used = l.used*kept + float64(l.occupied)*memory.Seconds()*(1-kept)
	l.usedAt = now
}

func (l *lane) occupy(places int) {
	l.advance(time.Now())
	l.occupied += places
}

// listOf returns the list in which a request of this lane belongs.
func (l *lane) listOf(w *waiter) *list.List {
	if w.isInOvertime {
		return &l.overtime
	}
	return &l.waiting
}

func (l *lane) insert(w *waiter) *list.Element {
	waiters := l.listOf(w)
	for e := waiters.Back(); e != nil; e = e.Prev() {
		if !e.Value.(*waiter).Arrived.After(w.Arrived) {
			return waiters.InsertAfter(w, e)
		}
	}
	return waiters.PushFront(w)
}

// lanesInTurn begins with the lane that has had the least time for its weight.
func (q *Queue) lanesInTurn() (order [laneCount]Lane) {
	now := time.Now()
	for i := range order {
		order[i] = Lane(i)
		q.lanes[i].advance(now)
	}

	slices.SortStableFunc(order[:], func(a, b Lane) int {
		return cmp.Compare(q.lanes[a].used/weights[a], q.lanes[b].used/weights[b])
	})
	return order
}
