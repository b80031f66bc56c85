package answers

import (
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/runtime/instant"
)

// This file says what the requests of clients show of the new version by itself.

// hasSteadyTraffic reports whether so many clients were served that it would show within the time of patience if they no longer were.
func (b Before) hasSteadyTraffic() bool { return b.GoodPerSecond*patience.Seconds() >= Fewest }

// hasManyErrors reports whether an outage may just have begun, or just have ended.
func (b Before) hasManyErrors() bool {
	return b.Clients.Failed >= Fewest && b.Clients.rate() > regression.Margin
}

// samples returns those that no earlier doubt has dealt with.
func (r *review) samples() Samples { return r.clients.Samples.after(r.clearedAt) }

// recent returns the latest answers of the new version.
func (r *review) recent() route.Counters { return r.samples().latest(Enough).sum().New }

// servesMost reports whether the new version has served most of its latest requests, and at least a number of them.
func (r *review) servesMost(least uint64) bool {
	return areMostlyGood(r.clients.Samples.latest(Enough).sum().New, least)
}

func areMostlyGood(c route.Counters, least uint64) bool {
	return Good(c) >= least && 2*Good(c) > c.Requests
}

// servesClients reports whether clients show that the new version works at this moment.
func (r *review) servesClients() bool {
	return len(r.samples().after(r.now.Add(-2*route.ReportBusy))) > 0 && r.servesMost(Enough)
}

// oldServesMost reports whether the old version has served most of its clients lately. Responses from before the new one went live may be
// older than an outage, and do not count.
func (r *review) oldServesMost() bool {
	from := instant.Latest(r.liveSince.Add(reportLag), r.now.Add(-retryClients))
	return areMostlyGood(r.clients.Samples.after(from).sum().Old, Enough)
}

// failsMoreThanUsual reports whether it is worth asking the old version.
func (r *review) failsMoreThanUsual() bool {
	const noticeable = 0.05
	usual := r.before.Clients
	if r.sharedErrors.rate() > usual.rate() {
		usual = r.sharedErrors
	}
	exceeds := func(c Count) bool {
		beyondChance := usual.Requests < Enough || chanceOf(usual, c) <= noticeable
		return c.Failed > 1 && c.rate() > usual.rate()+regression.Margin && beyondChance
	}
	return exceeds(CountOf(r.recent())) || exceeds(CountOf(r.samples().latest(enoughToAcquit).sum().New))
}

func badAnswers(c route.Counters) uint64 { return c.Errors + c.GaveUp + Refused(c) }

func servesNone(c route.Counters) bool { return badAnswers(c) > 0 && NearlyAll(badAnswers(c), c) }

// mayBeDownForClients reports whether the new version answers none of its latest requests well, and those are not merely a crawler's.
func (r *review) mayBeDownForClients() bool {
	recent := r.recent()
	if recent.Requests < 2 || !servesNone(recent) {
		return false
	}

	// These are the clients of a backlog that the queue lets the tasks work off.
	queue := &r.clients.overload
	if queue.wasCollapsed && queue.hasQueue && failsLikeAStart(recent) {
		return false
	}

	// A slow version serves all its clients for a moment after each recall, so only a comparison can judge it.
	if queue.staysSlower() && !queue.hangs() && Good(r.samples().after(r.now.Add(-throughputWindow)).sum().New) > 0 {
		return false
	}

	if !r.before.hasSteadyTraffic() {
		// A quiet site that gets a flood of visitors with its release sheds nearly all of them, and serves as many as it can.
		onlySheds := queue.isNew() && queue.isOverloaded(&queue.next) && failsLikeAStart(recent) && Good(recent) > 0
		return NearlyAll(recent.Errors, recent) && !r.passesSomeTest() && !onlySheds
	}
	// The span must be long enough for the usual clients to have come. Those that old tasks have served are missing from it.
	span := max(2*route.ReportBusy, time.Duration(Fewest/r.before.GoodPerSecond*float64(time.Second)))
	served := Good(r.samples().after(r.now.Add(-span)).sum().New)
	return GoodTrafficCeased(r.before.GoodPerSecond, float64(served)/span.Seconds())
}

// showsOutage reports whether counts show a site that is down, given that a second witness agrees.
func showsOutage(c route.Counters) bool {
	symptom := SymptomOf(c)
	return FailsEverybody(c) || servesNone(c) && (symptom == health.Hangs || symptom == health.Refuses || CountOf(c).Failed >= Fewest)
}

// awaitsCounts reports whether the first answers to clients may still be on their way, as after a short monitor time or a change of leader.
func (r *review) awaitsCounts() bool {
	if r.clients.FallsBehind() && r.now.Sub(r.readySince) < maxWait {
		return true
	}

	needed := r.before.hasSteadyTraffic() || r.before.Clients.Requests > 0 && len(r.routes) == 0
	if !needed || r.samples().after(r.liveSince).sum().New.Requests >= Enough {
		return false
	}
	waited := r.now.Sub(r.liveSince)
	return waited <= 2*route.ReportBusy+Poll || !r.traffic.Complete && waited < maxUnreached
}
