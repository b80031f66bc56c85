package deploy

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/store"
)

// This file gives queueingProxies a model of the learned limit. Each request of a visitor is a page load.

const (
	steeredWait = 2 * time.Second
	// assetsOfPage follow each page that was served. They take no time.
	assetsOfPage = 13
)

// learnedLimit begins when all tasks have a backlog, lets page loads in while that of their task is short, and ends by itself.
type learnedLimit struct {
	// beginsAt is the backlog at which the proxies have their proof. A spike gives it early, and visitors who give up do so late.
	beginsAt time.Duration

	holds        bool
	lastWaited   time.Time
	lastAdmitted map[string]time.Time // by task

	mark   map[uint64]route.Counters // the next Traffic.Earlier
	markAt time.Time
}

func (l *learnedLimit) queueTimeout() time.Duration {
	if !l.holds {
		return 0
	}
	return steeredWait
}

func (q *queueingProxies) backlogOf(task string) time.Duration {
	if q.workerFree[task] == nil {
		return 0
	}
	return time.Until(slices.MinFunc(q.workerFree[task], time.Time.Compare))
}

func (q *queueingProxies) steer(mayLearn bool, tasks []*store.Task) {
	l := q.learned
	if !slices.ContainsFunc(tasks, func(t *store.Task) bool { return q.backlogOf(t.ID) < l.beginsAt }) {
		l.lastWaited = time.Now()
	}
	l.holds = mayLearn && time.Since(l.lastWaited) < 30*time.Second
}

// admits gives a task with a backlog one place, which a request loses after 5 seconds.
func (q *queueingProxies) admits(task string) bool {
	l := q.learned
	if l.holds && q.backlogOf(task) >= steeredWait && time.Since(l.lastAdmitted[task]) < 5*time.Second {
		l.lastWaited = time.Now()
		return false
	}

	l.lastAdmitted[task] = time.Now()
	return true
}

func (q *queueingProxies) arrive(r *openRequest) {
	q.waiting = append(q.waiting, r)

	r.metLimit = q.learned != nil && q.learned.holds
	if r.metLimit {
		q.counted.Total.LimitedArrivals++
		q.counted.Total.Lanes[route.LaneNavigation].Arrivals++
	}
}

// followPage counts the assets of a page that has reached its visitor.
func (q *queueingProxies) followPage(r *openRequest, status int) {
	if q.learned == nil || status != http.StatusOK {
		return
	}

	var assets route.Counters
	for range assetsOfPage {
		assets.Observe(http.StatusOK, 0, false)
	}
	if q.learned.holds {
		assets.LimitedArrivals = assetsOfPage
		assets.Lanes[route.LaneSite] = route.LaneCounters{Arrivals: assetsOfPage, Completed: assetsOfPage}
	}
	q.record(r, assets)
}

// moveEarlier lets the counts from before a change cover the last 10 to 20 seconds, as the leader does.
func (q *queueingProxies) moveEarlier() {
	l := q.learned
	if time.Since(l.markAt) < 10*time.Second {
		return
	}

	q.counted.Earlier = l.mark
	q.counted.EarlierAt = l.markAt
	l.mark = maps.Clone(q.counted.Revisions)
	l.markAt = time.Now()
}
