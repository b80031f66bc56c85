package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/runtime/instant"
)

// This file judges backends whose errors may be those of an old caller, as when a release renames an endpoint in an API and in its front
// end. The change goes on, and the backends are to blame only if the errors outlast the old callers.

// Suspicion is the result of a comparison in which the errors went and came with the new tasks of some backends.
type Suspicion struct {
	Backends   []string
	WithoutNew Count // the site's requests while those tasks were out of rotation
}

type callerCheck struct {
	suspicion *Suspicion // nil: there is nothing to check
	changed   time.Time  // since when only new versions meet
	// letThrough names the suspected backends for the verdict. An outage can outlast the suspicion, since it keeps clients from the new caller.
	letThrough []string

	// These two say whether errors may come from the start of the routed service. A new leader knows neither, and assumes that they may.
	beganLikeAStart bool // the comparison has traced timeouts, 502, 503 or 504 to the backends
	callerWasDown   bool // the new version of the routed service has failed everything at some time since
}

// hasOldCaller reports whether the change has yet to replace a service that may call one of some backends.
func (r *review) hasOldCaller(backends []string) bool {
	// To go on gives up the old tasks, so a rollback must be able to bring them back.
	isIrreversible := func(name string) bool { return r.change.RollsBackFor == nil || !r.change.RollsBackFor(name) }
	if slices.ContainsFunc(backends, isIrreversible) {
		return false
	}

	return r.mayCallDifferently(r.svc.Name) || slices.ContainsFunc(r.innerCallers(backends), r.mayCallDifferently)
}

// mayCallDifferently reports whether the rest of a service's update could end the errors of its backends.
func (r *review) mayCallDifferently(name string) bool {
	if !r.runsOldVersion(name) {
		return false
	}
	return r.change.OnlyRetags == nil || !r.change.OnlyRetags(name)
}

// innerCallers returns the changed services that may stand between the routed one and one of some backends.
func (r *review) innerCallers(backends []string) (callers []string) {
	graph := dependson.Of(r.tx, r.change.Stack)
	changed := slices.Sorted(maps.Keys(r.change.Services))

	for _, name := range r.change.backendsAmong(r.tx, r.svc, changed) {
		// The judge may hold the update of another routed service, so the two could wait for each other.
		if svc := r.tx.ServiceByName(name); svc == nil || route.IsRouted(svc.Spec) || slices.Contains(graph.All(name), r.svc.Name) {
			continue
		}

		mayBeCalled := func(backend string) bool { return backend != name && !slices.Contains(graph.All(backend), name) }
		if slices.ContainsFunc(backends, mayBeCalled) {
			callers = append(callers, name)
		}
	}
	return callers
}

// runsOldVersion also counts a task that is stopping, since a connection pool may use it to the end.
func (r *review) runsOldVersion(name string) bool {
	svc := r.tx.ServiceByName(name)
	switch phase := r.change.Services[name]; {
	case svc == nil, phase == Unchanged, phase == Left:
		return false
	case phase == Planned, phase == Starting:
		return true
	}

	isNew := lineage.UpToDate(r.tx, svc)
	return slices.ContainsFunc(r.tx.TasksByService(svc.Id), func(t *store.Task) bool {
		return t.State == api.TaskRunning && !isNew(t) && !isDown(r.tx.Node(t.NodeID))
	})
}

// areToCome reports whether errors may still come from two versions that meet. Old tasks of the routed service itself are no such
// reason, since their responses are counted apart.
func (c *callerCheck) areToCome(r *review) bool {
	if c.suspicion == nil {
		return false
	}

	involved := slices.Concat(c.suspicion.Backends, r.innerCallers(c.suspicion.Backends))
	isToCome := r.next.Tasks == 0 && r.runsOldVersion(r.svc.Name)
	return isToCome || slices.ContainsFunc(involved, r.runsOldVersion)
}

func (c *callerCheck) run(r *review) finding {
	if c.suspicion == nil {
		return finding{}
	}

	c.letThrough = c.suspicion.Backends
	if r.next.Tasks > 0 && r.mayBeDown() {
		c.callerWasDown = true
	}

	if c.areToCome(r) {
		c.changed = r.now
		return c.waits(r, awaitingCallers)
	}

	samples := r.clients.Samples.after(c.changed.Add(reportLag))
	lastFailure := samples.lastTime(hasFailures)
	mayBeStarting := failsLikeAStart(samples.sum().New)
	deadline := r.deadlineOfErrors(r.suspects(), c.slowStarters(r), r.lastStartOfSuspects(), mayBeStarting)

	all := CountOf(samples.sum().New)
	afterWarmUp := CountOf(samples.after(deadline.Add(warmUp - patience)).sum().New)
	errorsRemain := r.errorsHaveRisen(afterWarmUp) && afterWarmUp.Failed >= Fewest
	acquits := func(seen Count) bool { return seen.Requests >= enoughToAcquit && !r.errorsHaveRisen(seen) }
	isQuiet := r.now.After(instant.Latest(lastFailure, c.changed).Add(patience))

	switch {
	case errorsRemain && lastFailure.After(deadline) && r.heard().After(c.changed):
		return faultFound(r.faultOfBackends(c.suspicion.Backends, c.suspicion.WithoutNew, all, mayBeStarting))
	case acquits(all), acquits(afterWarmUp), isQuiet:
		c.suspicion = nil
		return finding{}
	}
	return c.waits(r, watchingCallers)
}

// slowStarters returns the changed services whose start may explain the errors. The routed one is not among them if it has served from
// its start, and the errors were of this kind before it. Nothing shows whether a service behind it has started.
func (c *callerCheck) slowStarters(r *review) []string {
	if c.beganLikeAStart && !c.callerWasDown {
		return r.change.BackendsOf(r.tx, r.svc)
	}
	return r.suspects()
}

// waits holds the verdict, and no update.
func (c *callerCheck) waits(r *review, text string) finding {
	found := finding{kind: doubted, text: text, holds: map[*store.Service]hold{}}
	for _, name := range c.suspicion.Backends {
		if svc := r.tx.ServiceByName(name); svc != nil {
			found.holds[svc] = hold{}
		}
	}
	return found
}

func (r *review) lastStartOfSuspects() (last time.Time) {
	for _, name := range r.suspects() {
		if svc := r.tx.ServiceByName(name); svc != nil {
			last = instant.Latest(last, VersionOf(r.tx, svc.Id, anyTask).LastStart)
		}
	}
	return last
}
