package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/runtime/backoff"
)

// replaceLost replaces tasks that ended, or whose node is down, drained or unfit, as the restart policy says.
func (p *pass) replaceLost() {
	for _, s := range p.slots {
		if s.state.isSetAside() || len(s.lost) == 0 {
			continue
		}
		last := s.lost[len(s.lost)-1]
		if ownEnd(p.svc, last) && p.movesBeside(s) {
			// What was about to move ended by itself: that is a failure like any other, and the policy's delay and attempts hold.
			p.shutdown(s, s.wanted...)
			s.wanted = nil
			p.renewState(s)
		}
		// The restart delay is for a version that failed. The one that a rollback brings back starts at once.
		delayed := !p.rollsBack() || p.clean(last)
		if delayed && ownEnd(p.svc, last) && last.StartAfter > p.now {
			// It failed while it was prepared: the replacement would fail at once, so the delay runs out first.
			s.wakeAt(last.StartAfter)
			continue
		}
		replace := p.needsReplacement(s, last) && p.mayReplace(last) && !p.continuesSpentTask(s)
		if replace {
			if later, ok := p.turnToReplace(last); !ok {
				s.wakeAt(later)
				continue
			}
		}
		p.retireLost(s)
		if replace {
			inherited := p.inherit(p.replaced(s))
			startAfter := int64(0)
			if delayed && last.StartAfter > p.now {
				startAfter = last.StartAfter
			} else if delayed && ownEnd(p.svc, last) {
				pause := crashPause(inherited)
				if p.excused(last) && FailedWithin(last, int64(ShortLife)) {
					pause = dependencyPause
				}
				startAfter = p.now + int64(max(restartPolicyOf(p.svc, last).Delay, pause))
			}
			p.callOffSuccessors(s, last)
			p.create(s, startAfter, inherited)
		}
		p.out.cut()
	}
}

// callOffSuccessors stops the tasks that wait to take over from a lost one, which gets a new successor because the spec has gone back to
// its version. Otherwise both would be told to start.
func (p *pass) callOffSuccessors(s *slot, lost *store.Task) {
	for _, t := range s.wanted {
		if t.Desired < api.TaskRunning && t.Generation > lost.Generation {
			p.shutdown(s, t)
		}
	}
}

// delayedUntil returns when the restart delay ends for a slot of a global service that has no task, or 0 if there is none to wait for.
// A task that failed on a paused node is retired without a successor if the node is then drained, and its delay holds all the same.
func (p *pass) delayedUntil(s *slot) int64 {
	last := s.newest()
	if last == nil || last.Revision != p.svc.Revision || !ownEnd(p.svc, last) {
		return 0
	}
	until := last.Updated + int64(restartPolicyOf(p.svc, last).Delay)
	if until <= p.now {
		return 0
	}
	return until
}

// A slot whose tasks end by themselves within ShortLife, again and again, is slowed down even if the policy's delay is shorter: after
// CrashLoopLength of them pauses double from firstCrashPause. Deploys and the judge of health call that a crash loop too.
const (
	ShortLife       = 10 * time.Second
	CrashLoopLength = 3
	firstCrashPause = 250 * time.Millisecond
	maxCrashPause   = time.Minute
)

func crashPause(r *api.Restarts) time.Duration {
	crashes := int(min(r.GetCrashes(), 100))
	if crashes <= CrashLoopLength {
		return 0
	}
	return backoff.Doubling{First: firstCrashPause, Max: maxCrashPause}.At(crashes - CrashLoopLength - 1)
}

// maxTimes bounds the restarts whose times a task carries. Of more attempts than that only every n-th is noted, and counts for n.
const maxTimes = 256

func stride(policy specdefault.RestartPolicy) uint64 {
	return (policy.MaxAttempts + maxTimes - 1) / maxTimes
}

// inherit is what the successor of a task in its slot takes over. Restarts count as long as the spec is the same; a task that was moved, or
// whose node died, uses up none.
func (p *pass) inherit(t *store.Task) *api.Restarts {
	if t == nil {
		return nil
	}
	r := &api.Restarts{}
	if old := t.Restarts; old != nil && p.continues(t) {
		r = proto.Clone(old).(*api.Restarts)
		r.Predecessor = api.Predecessor_NOT_RUNNING
	}
	if !ofThisUpdate(p.svc, t) { // what was read of an update is over; the next one is this replacement
		r.Updated, r.Failed, r.Up = true, false, 0
	} else {
		p.inheritUpdate(r, t)
	}
	if t.State == api.TaskRunning || t.Started != 0 {
		r.Moved = 0
	}
	if r.Crashes > 0 && stopstate.Resumes(p.view, p.svc, t) {
		r.Crashes = 0 // A start is judged by its own crashes.
	}
	if ownEnd(p.svc, t) && p.continues(t) {
		p.countRestart(r, t)
	}
	if proto.Size(r) == 0 {
		return nil
	}
	return r
}

func (p *pass) inheritUpdate(r *api.Restarts, t *store.Task) {
	up, failed := p.outcome(t, p.monitor)
	r.Failed = r.Failed || failed
	r.Up = cmp.Or(r.Up, up)
}

func (p *pass) countRestart(r *api.Restarts, t *store.Task) {
	policy := restartPolicyOf(p.svc, t)
	excused := p.excused(t)
	// A deploy gives a job up after a few attempts, unless its owner has chosen their number.
	if !excused || !p.svc.Job() || policy.MaxAttempts > 0 {
		r.Attempts++
	}
	if FailedWithin(t, int64(ShortLife)) && !excused {
		r.Crashes++
	} else {
		r.Crashes = 0
	}
	if policy.Window == 0 || policy.MaxAttempts == 0 {
		r.Times = nil
		return
	}
	since := p.now - int64(policy.Window)
	r.Times = slices.DeleteFunc(r.Times, func(at int64) bool { return at < since })
	if r.Attempts%stride(policy) == 0 {
		r.Times = append(r.Times, p.now)
	}
	if n := len(r.Times); n > maxTimes {
		r.Times = r.Times[n-maxTimes:]
	}
}

// needsReplacement: beside a task that still runs (start-first) only the lost new one is tried again, and not in a paused update.
func (p *pass) needsReplacement(s *slot, last *store.Task) bool {
	if s.pulling { // what it was to replace runs
		return !p.paused && len(s.wanted) == 0 && p.clean(last)
	}
	if len(s.wanted) == 0 {
		return true
	}
	return !slices.ContainsFunc(s.wanted, p.clean) && !p.paused && p.clean(last)
}

// restartPolicyOf is the restart policy that the task was made with.
func restartPolicyOf(svc *store.Service, t *store.Task) specdefault.RestartPolicy {
	if spec := svc.Revs[t.Revision]; spec != nil {
		return specdefault.RestartPolicyOf(spec)
	}
	return specdefault.RestartPolicyOf(svc.Spec)
}

func (p *pass) mayReplace(t *store.Task) bool { return allowsSuccessor(p.svc, t, p.continues) }

// allowsSuccessor asks the restart policy. A task's attempts count only if continues says that its successor has the same version.
func allowsSuccessor(svc *store.Service, t *store.Task, continues func(*store.Task) bool) bool {
	if !ownEnd(svc, t) {
		return t.State < api.TaskStarting || conditionAllows(svc, t) // A task that never got to start has had no run yet.
	}
	return conditionAllows(svc, t) && (hasAttemptsLeft(svc, t) || !continues(t))
}

// ReplacesLost reports whether the restart policy gives a running task a successor when its node is lost.
func ReplacesLost(svc *store.Service, t *store.Task) bool { return conditionAllows(svc, t) }

// continuesSpentTask reports whether the slot's next task would follow one that its restart policy has given up. That need not be the
// newest: if both tasks of a paused update end together, the older one's version goes on.
func (p *pass) continuesSpentTask(s *slot) bool {
	t := p.replaced(s)
	return slices.Contains(s.lost, t) && !p.mayReplace(t)
}

func conditionAllows(svc *store.Service, t *store.Task) bool {
	switch restartPolicyOf(svc, t).Condition {
	case swarm.RestartPolicyConditionNone:
		return false
	case swarm.RestartPolicyConditionOnFailure:
		return t.State != api.TaskComplete
	}
	return true
}

// hasAttemptsLeft counts how often a task of t's version was started again in the slot after it had ended by itself, within the policy's
// window before t ended.
func hasAttemptsLeft(svc *store.Service, t *store.Task) bool {
	policy := restartPolicyOf(svc, t)
	if policy.MaxAttempts == 0 || t.Restarts == nil {
		return true
	}
	if policy.Window == 0 {
		return t.Restarts.Attempts < policy.MaxAttempts
	}
	n := uint64(0)
	for _, at := range t.Restarts.Times {
		if at >= t.Updated-int64(policy.Window) {
			n += stride(policy)
		}
	}
	return n < policy.MaxAttempts
}

// finished reports whether the slot has run its course: nothing runs there and the restart policy wants nothing more. A task that ended by
// itself and may be replaced always is, in the same transaction that retires it; one without a successor was the last.
func (p *pass) finished(s *slot) bool {
	t := s.newest()
	if t == nil || len(s.wanted) > 0 || len(s.leave) > 0 || len(s.lost) > 0 {
		return false
	}
	return p.wasLastAttempt(t)
}

// wasLastAttempt reports whether a task that was retired without a successor is to get none.
func (v *serviceView) wasLastAttempt(t *store.Task) bool {
	if !ownEnd(v.svc, t) && t.State < api.TaskStarting {
		return false
	}
	if !ownEnd(v.svc, t) && stopstate.Resumes(v.view, v.svc, t) {
		return false
	}
	return !conditionAllows(v.svc, t) || (ownEnd(v.svc, t) && restartPolicyOf(v.svc, t).MaxAttempts > 0)
}
