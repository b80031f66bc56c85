package answers

import (
	"math"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/instant"
)

// This file has the rule for a site that is not down, but keeps failing a quarter of its requests when all its tasks are replaced. An
// API behind an nginx that serves the first page itself looks like that. No old task can show whose fault it is, so the change fails
// without a rollback.

const (
	// A spell of errors ends at a lower newErrorRate than it begins at, so that chance does not end it.
	spellBegins, spellEnds = 0.25, 0.125
	// leastLoss is the share by which the successful requests must have fallen. It is below spellBegins, since traffic varies.
	leastLoss = 0.2
)

type lastingCheck struct {
	failingSince time.Time // the beginning of the spell; zero: there is none
	lastChance   time.Time // from when further errors of that spell fail the change
}

// newErrorRate returns the share of requests that fail, among those that would have succeeded before the change. A site that always
// fails 20 % and now fails 40 % has a quarter. Its usual errors alone must neither begin a spell nor keep one from ending.
func (b Before) newErrorRate(seen Count) float64 {
	usual := b.Clients.rate()
	if seen.rate() <= usual {
		return 0
	}
	return (seen.rate() - usual) / (1 - usual)
}

// trackSpell notes since when a quarter of the requests fail.
func (c *lastingCheck) trackSpell(r *review) {
	recent := CountOf(r.allClients.Samples.latest(Enough).sum().New)
	rate := r.before.newErrorRate(recent)

	switch {
	case rate < spellEnds && !r.allClients.shedsAsErrors():
		c.lastChance = time.Time{}
		c.failingSince = time.Time{}
	case c.failingSince.IsZero() && rate > spellBegins && recent.Failed >= Fewest:
		c.failingSince = r.now
	}
}

func (c *lastingCheck) run(r *review) finding {
	wasServing := r.before.hasSteadyTraffic() && 2*r.before.Clients.Failed < r.before.Clients.Requests
	hasSuspect := r.callers.suspicion != nil
	if !r.allLive || !wasServing || hasSuspect {
		return finding{}
	}

	recovering := r.waits(doubted, awaitingRecovery, nil)
	if c.failingSince.IsZero() && r.spellMayBeBeginning() {
		return recovering
	}
	if c.failingSince.IsZero() || c.hasOtherCause(r) {
		return finding{}
	}

	began := instant.Latest(c.failingSince, r.next.LastStart, r.readySince)
	if r.now.Sub(c.failingSince) < 2*reportLag {
		return recovering // It is too early to tell users from a crawler.
	}

	from := instant.Latest(c.failingSince, r.now.Add(-patience))
	seen := r.allClients.Samples.after(from).sum().New
	usualGood := r.before.GoodPerSecond * r.now.Sub(from).Seconds()
	lostGood := usualGood - float64(Good(seen))

	// A crawler comes on top of the users, who are served as before.
	if lostGood < leastLoss*usualGood {
		return finding{}
	}

	settled := instant.Latest(began, instant.Earliest(SettledAround(r.tx, r.svc, r.now), began.Add(maxWait)))
	deadline := settled.Add(patience)
	if failsLikeAStart(seen) {
		deadline = instant.Latest(deadline, settled.Add(r.timeToStart(r.suspects())))
	}

	// The end of the monitor time is awaited too, since that is how owners allow for a long warm-up.
	if r.now.Before(deadline) || r.now.Before(r.readySince.Add(r.longestMonitor(r.suspects()))) {
		return recovering
	}

	// An outage that has ended a moment ago looks the same in the counts so far, so further ones have to confirm it.
	if c.lastChance.IsZero() {
		c.lastChance = r.now.Add(reportLag)
	}
	further := CountOf(r.allClients.Samples.after(c.lastChance).sum().New)
	if further.Requests < Enough && r.now.Sub(c.lastChance) < patience {
		return recovering
	}

	// The number of visitors varies by about its square root.
	const deviations = 3
	count := CountOf(seen)
	manyFail := r.before.newErrorRate(count) > spellBegins && r.errorsHaveRisen(count)
	goesOn := r.before.newErrorRate(further) >= spellEnds || r.allClients.shedsAsErrors()
	if manyFail && goesOn && lostGood >= deviations*math.Sqrt(usualGood) {
		return faultFound(r.faultOfLastingErrors(count))
	}
	return finding{}
}

// spellMayBeBeginning keeps a change from succeeding in the moment in which the first errors of its last task are counted.
func (r *review) spellMayBeBeginning() bool {
	recent := CountOf(r.allClients.Samples.latest(Enough).sum().New)
	return r.before.newErrorRate(recent) >= spellEnds && r.errorsHaveRisen(recent) && r.now.Sub(r.readySince) < warmUp
}

// hasOtherCause reports whether something else than the change explains the errors.
func (c *lastingCheck) hasOtherCause(r *review) bool {
	// The old task of a reverse proxy passes its requests on to the same backends, so it cannot speak for them.
	oldFailsToo := r.sharedErrors.Failed > 0 && len(r.change.BackendsOf(r.tx, r.svc)) == 0

	hasGoneDown := func(other *store.Service) bool {
		isBystander := other.Spec.Labels[api.StackLabel] == r.change.Stack && r.change.Services[other.Name] == Unchanged
		if !isBystander || other.Job() {
			return false
		}
		isAbsent := VersionOf(r.tx, other.Id, anyTask).Tasks == 0
		return isAbsent && lastMissing(r.tx, other, r.now) >= c.failingSince.UnixNano()
	}
	return oldFailsToo || slices.ContainsFunc(r.tx.Services(), hasGoneDown)
}
