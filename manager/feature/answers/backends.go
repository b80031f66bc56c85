package answers

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/updatestate"
	"skein/runtime/instant"
)

// This file compares the two versions of a service behind a reverse proxy, such as nginx. No response says which of its tasks has served
// it. So when the site's errors rise, the update waits, and the new tasks are taken out of rotation and put back. They are to blame only
// if the errors go and come with them. Errors that stay have another cause, such as a crawler, or a migration that has broken the old version.

const (
	// noticeableRise is by how much the error rate must exceed the usual one. It is below the margin of a regression, because only a part
	// of the requests reaches the new tasks.
	noticeableRise = 0.05
	// shortestWithdrawal leaves some seconds of counts after the lag of the reports.
	shortestWithdrawal = reportLag + 3*route.ReportBusy
	// secondErrorWait is how long the update waits after the first error of a site that had none. With few clients, a bad task among
	// five may get only one request before it would count as proven.
	secondErrorWait = 7 * time.Second
	// The highest accepted probabilities that equal versions would look so different: see differsBeyondChance.
	chanceAlone, chanceWithEarlierCounts = 0.02, 1e-3
)

// rollingBackend is a service without routes whose old and new tasks serve side by side.
type rollingBackend struct {
	svc  *store.Service
	next Version
}

type backendCheck struct {
	comparison *backendComparison // nil: none is under way
	firstError time.Time
	deadline   time.Time // from which no backend waits any more; zero: none has waited
	clearedAt  time.Time // the end of the last comparison
}

// backendComparison lasts while the errors of a site may come from new tasks behind it.
type backendComparison struct {
	withdrawn bool      // the new tasks are out of rotation
	switched  time.Time // when they last left it, or returned
	// withNew and withoutNew count the site's requests in the periods that are over.
	withNew, withoutNew Count
}

// rollingBackends returns those whose old tasks could serve alone.
func (r *review) rollingBackends() (backends []rollingBackend) {
	for _, name := range r.change.BackendsOf(r.tx, r.svc) {
		svc := r.tx.ServiceByName(name)
		if svc == nil || r.change.Services[name] != Rolling || !mayBeWithdrawn(svc) || r.change.exempts(r.tx, name) {
			continue
		}

		next := VersionOf(r.tx, svc.Id, lineage.UpToDate(r.tx, svc))
		oldTasks := VersionOf(r.tx, svc.Id, anyTask).Tasks - next.Tasks
		if next.Tasks > 0 && oldTasks >= next.Tasks {
			backends = append(backends, rollingBackend{svc: svc, next: next})
		}
	}
	return backends
}

// mayBeWithdrawn leaves out services that are judged by their own routes, members, which must find each other, and updates that never wait.
func mayBeWithdrawn(svc *store.Service) bool {
	config := svc.Spec.UpdateConfig
	if config != nil && config.FailureAction == swarm.UpdateFailureActionContinue {
		return false
	}
	return len(route.OfSpec(svc.Spec)) == 0 && !memberstate.IsMember(svc) && !hasCanary(svc.Spec)
}

// run begins, continues or ends the comparison.
func (check *backendCheck) run(r *review) finding {
	backends := r.rollingBackends()
	isOver := r.callers.suspicion != nil || !check.deadline.IsZero() && !r.now.Before(check.deadline)
	if len(backends) == 0 || isOver || r.wasDown() {
		check.comparison = nil
		return finding{}
	}

	switch {
	case check.comparison == nil:
		check.withdrawIfErrorsRise(r, backends)
	case check.comparison.withdrawn:
		check.judgeWithoutNewTasks(r, backends)
	default:
		if fault := check.judgeWithNewTasks(r, backends); fault != nil {
			return faultFound(fault)
		}
	}

	awaitsSecondError := r.now.Sub(check.firstError) < secondErrorWait && r.callers.suspicion == nil
	if check.comparison == nil && !awaitsSecondError {
		return finding{}
	}

	found := finding{kind: doubted, text: comparingWithOld, holds: map[*store.Service]hold{}}
	for _, b := range backends {
		held := hold{update: updatestate.HoldCapacity}
		if check.comparison != nil && check.comparison.withdrawn {
			held.recall = &route.Split{Revisions: b.next.Revisions, Recall: true}
		}
		found.holds[b.svc] = held
	}
	return found
}

func (check *backendCheck) withdrawIfErrorsRise(r *review, backends []rollingBackend) {
	firstStart := r.now
	for _, b := range backends {
		firstStart = instant.Earliest(firstStart, time.Unix(0, b.next.oldest.Started))
	}

	since := instant.Latest(firstStart.Add(route.ReportBusy), check.clearedAt)
	seen := CountOf(r.allClients.Samples.after(since).latest(enoughToAcquit).sum().New)
	if seen.Failed > 0 && r.before.Clients.Failed == 0 && check.firstError.IsZero() {
		check.firstError = r.now
	}
	if !r.errorsHaveRisen(seen) {
		return
	}

	check.comparison = &backendComparison{withdrawn: true, switched: r.now, withNew: seen}
	if check.deadline.IsZero() {
		check.deadline = r.now.Add(maxWait + patience)
	}
}

// errorsHaveRisen compares with the site before the change.
func (r *review) errorsHaveRisen(seen Count) bool {
	const chance = 0.05

	usual := r.before.Clients
	beyondChance := usual.Failed == 0 || chanceOf(usual, seen) <= chance
	return seen.Failed > 1 && seen.rate() > usual.rate()+noticeableRise && beyondChance
}

func (check *backendCheck) judgeWithoutNewTasks(r *review, backends []rollingBackend) {
	c := check.comparison
	samples := r.allClients.Samples.after(c.switched.Add(reportLag))

	// Requests that a new task had already taken may fail late, so only the latest ones count against the old tasks.
	if r.now.Sub(c.switched) < shortestWithdrawal {
		return
	}
	if r.errorsHaveRisen(CountOf(samples.latest(Enough).sum().New)) {
		check.comparison = nil
		check.deadline = r.now
		return
	}

	// With an old caller the tasks get their time to warm up later, so they stay out only until the counts differ.
	withoutNew := c.withoutNew.plus(CountOf(samples.sum().New))
	mayEndEarly := chanceOf(withoutNew, c.withNew) <= chanceAlone && r.hasOldCaller(namesOf(backends))
	if r.now.Before(lastStartOf(backends).Add(warmUp)) && !mayEndEarly {
		return
	}

	c.withoutNew = withoutNew
	c.withdrawn = false
	c.switched = r.now
}

func (check *backendCheck) judgeWithNewTasks(r *review, backends []rollingBackend) *Fault {
	c := check.comparison
	samples := r.allClients.Samples.after(c.switched)
	seen := CountOf(samples.sum().New)
	lastFailure := samples.lastTime(hasFailures)

	names := namesOf(backends)
	mayBeStarting := failsLikeAStart(samples.sum().New)
	deadline := r.deadlineOfErrors(names, names, lastStartOf(backends), mayBeStarting)

	withNew := c.withNew.plus(seen)
	errorsReturned := r.errorsHaveRisen(seen)
	isLate := lastFailure.After(deadline) && r.heard().After(c.switched)
	switch {
	case errorsReturned && r.differsBeyondChance(c.withoutNew, withNew) && r.hasOldCaller(names):
		r.callers = callerCheck{suspicion: &Suspicion{Backends: names, WithoutNew: c.withoutNew}, changed: r.now, beganLikeAStart: mayBeStarting}
		check.comparison = nil
		check.deadline = r.now
	case errorsReturned && isLate && r.differsBeyondChance(c.withoutNew, withNew):
		return r.faultOfBackends(names, c.withoutNew, withNew, mayBeStarting)
	case r.now.Sub(c.switched) < warmUp:
	case errorsReturned:
		c.withNew = withNew
		c.withdrawn = true
		c.switched = r.now
	default:
		check.comparison = nil
		check.clearedAt = r.now
	}
	return nil
}

// deadlineOfErrors returns until when the new tasks of some services may fail requests. The monitor times of all count, and the health
// checks only of those that may be slow to start.
func (r *review) deadlineOfErrors(services, slowStarters []string, lastStart time.Time, mayBeStarting bool) time.Time {
	settled := instant.Latest(lastStart, SettledAround(r.tx, r.svc, r.now))
	deadline := instant.Latest(settled.Add(patience), lastStart.Add(r.longestMonitor(services)/2))
	if mayBeStarting {
		return instant.Latest(deadline, settled.Add(r.longestMonitor(services)), settled.Add(r.timeToStart(slowStarters)))
	}
	return deadline
}

// differsBeyondChance asks twice. The counts from before the change make the test sharp, but a crawler may have begun since. So those
// of the comparison must also differ by themselves.
func (r *review) differsBeyondChance(withoutNew, withNew Count) bool {
	if withNew.Failed < Fewest {
		return false
	}
	return chanceOf(withoutNew, withNew) <= chanceAlone && chanceOf(withoutNew.plus(r.before.Clients), withNew) <= chanceWithEarlierCounts
}

func lastStartOf(backends []rollingBackend) (last time.Time) {
	for _, b := range backends {
		last = instant.Latest(last, b.next.LastStart)
	}
	return last
}

func namesOf(backends []rollingBackend) (names []string) {
	for _, b := range backends {
		names = append(names, b.svc.Name)
	}
	return names
}
