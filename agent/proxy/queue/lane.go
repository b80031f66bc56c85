package queue

import (
	"cmp"
	"container/list"
	"math"
	"slices"
	"time"

	"skein/manager/api/route"
)

// memory is the time after which a lane's use of places has decayed to 1/e.
const memory = 10 * time.Second

// weights are the shares of the places' time that waiting lanes get. A visitor who is let in needs dozens of further requests, and the
// work for the page is wasted if one of them is shed. So newcomers get the least.
var weights = [route.LaneCount]float64{route.LaneSite: 8, route.LaneNavigation: 1, route.LaneOther: 4}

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
func (q *Queue) lanesInTurn() (order [route.LaneCount]route.Lane) {
	now := time.Now()
	for i := range order {
		order[i] = route.Lane(i)
		q.lanes[i].advance(now)
	}

	slices.SortStableFunc(order[:], func(a, b route.Lane) int {
		return cmp.Compare(q.lanes[a].used/weights[a], q.lanes[b].used/weights[b])
	})
	return order
}
