package answers

import (
	"net/http"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/instant"
)

// This file has what the checks for an outage and for a regression share, since a service may go from one to the other.

// doubt lasts while a service looks worse than before.
type doubt struct {
	since        time.Time // not before the last changed service has started
	settled      time.Time
	wasDown      bool
	oldFailed    time.Time // when the old version last failed alike
	sharingSince time.Time // since when both versions get clients; zero: they do not
}

// checkDoubt runs the check that fits a service in doubt, and ends the doubt if that has no objection.
func (r *review) checkDoubt() finding {
	d := r.doubt
	if d == nil {
		return finding{}
	}

	// While new backends are out of rotation, the new version may be failing against the old ones.
	meetsOldBackends := r.backends.comparison != nil && r.old.Tasks > 0
	if r.change.has(Starting) || r.callers.areToCome(r) || meetsOldBackends {
		d.since = instant.Latest(d.since, r.now.Add(-testPause))
	}
	lastEvent := instant.Latest(SettledAround(r.tx, r.svc, r.now), r.next.LastStart)
	d.settled = instant.Latest(d.since, instant.Earliest(lastEvent, d.since.Add(maxWait)))

	var found finding
	switch {
	case r.mayBeDown() && !r.lacksOtherService():
		d.wasDown = true
		found = r.checkOutage()
	case d.wasDown:
		// It has come up. Its clients get a fresh look, while there is an old version to compare with.
		if r.old.Tasks > 0 {
			r.liveSince = r.now.Add(reportLag)
		}
	case r.canCompare():
		found = r.checkRegression()
	}

	if found.kind == noObjection && d.wasDown && r.clients.mayHangAgain() && r.now.Sub(d.settled) < startPatience+maxWait {
		found.kind = doubted
	}

	if found.kind == doubted {
		recall := r.recall()
		return r.waits(doubted, r.describeDoubt(recall), recall)
	}
	if found.kind == noObjection {
		r.doubt = nil
		r.clearedAt = r.now.Add(reportLag)
	}
	return found
}

func (r *review) looksWorse() bool {
	return r.mayBeDown() && !r.lacksOtherService() || r.canCompare() && r.failsMoreThanUsual()
}

// recall returns how requests are divided during a doubt; nil if there is no old task that could help.
func (r *review) recall() *route.Split {
	d := r.doubt
	if r.old.Tasks == 0 || r.wasDown() {
		d.sharingSince = time.Time{}
		return nil
	}
	// A deploy that this one has superseded may have left tasks of a third version.
	notOld := VersionOf(r.tx, r.svc.Id, func(t *store.Task) bool { return !slices.Contains(r.old.Revisions, t.Revision) })
	split := &route.Split{Revisions: notOld.Revisions, Recall: true}
	if r.answersNoneWell() {
		d.sharingSince = time.Time{}
		return split
	}
	if d.sharingSince.IsZero() {
		d.sharingSince = r.now
	}
	// Each task gets about as many requests as any other.
	split.Percent = min(max(100*notOld.Tasks/(notOld.Tasks+r.old.Tasks), 1), 99)
	return split
}

// answersNoneWell reports whether clients are to be kept from the new version. If test requests cannot show that it has recovered,
// clients have to try it now and then.
func (r *review) answersNoneWell() bool {
	for _, name := range r.failingRoutes() {
		if r.routes[name].next.answer.Status != http.StatusNotFound || r.mayBeDownForClients() {
			return true
		}
	}
	lastTried := r.samples().lastTime(func(c route.Counters) bool { return c.Requests > 0 })
	lastFailed := r.samples().lastTime(servesNone)
	return r.mayBeDownForClients() && lastFailed.Equal(lastTried) && r.now.Sub(lastTried) < retryClients
}

// checkSlowness convicts a version that keeps falling behind the old one. No single doubt need do so: test requests wait too long in its
// backlog, a recall lets it work that off, and it looks recovered until it gets clients again.
func (r *review) checkSlowness() finding {
	const longestSlowness = 30 * time.Second

	queue := &r.clients.overload
	if !queue.isSlower || queue.slowerFor < longestSlowness || !r.canCompare() {
		return finding{}
	}

	// It may be waiting for another service of the change, or for a node that has died unnoticed.
	if r.change.has(Starting) || r.traffic.Silence > reportLag {
		return finding{}
	}
	return faultFound(r.faultOfSlowness())
}

// checkFullLoad waits for a version that has needed a learned limit, and has recovered while recalled tasks took a part of its load.
// It has yet to show that it serves as many clients by itself as the site did before.
func (r *review) checkFullLoad() finding {
	if !r.clients.overload.hasNeededLimit || !r.allLive || r.now.Sub(r.clearedAt) >= patience {
		return finding{}
	}

	served := Good(r.clients.Samples.after(r.now.Add(-throughputWindow)).sum().New)
	if float64(served) >= (1-leastLoss)*r.before.GoodPerSecond*throughputWindow.Seconds() {
		return finding{}
	}

	// A version that carries half of the load passes each comparison. So the old tasks must go in the end, and lastingCheck decides.
	if r.now.Sub(r.readySince) >= maxWait {
		return finding{kind: unheard, holds: map[*store.Service]hold{r.svc: {}}}
	}
	return r.waits(unheard, "", nil)
}
