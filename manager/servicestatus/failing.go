package servicestatus

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/serving"
)

const (
	// repeatedFailures in a row tell a slot that keeps failing from one that has crashed once.
	repeatedFailures = 2
	// failureMemory is for how long an ended task says something about the present.
	failureMemory = 5 * time.Minute
)

// Trend is how the tasks of a service have fared lately.
type Trend int

// The trends.
const (
	Unclear Trend = iota
	StaysUp       // at least one task does
	KeepsFailing
)

// TrendOf reads the trend of a service's current spec.
func TrendOf(tx store.ReadTx, svc *store.Service, now time.Time) Trend {
	r := &reading{tx: tx, svc: svc, since: now.Add(-failureMemory), now: now, upToDate: lineage.UpToDate(tx, svc)}

	needed := repeatedFailures
	if IsPaused(svc) {
		needed = 1 // the orchestrator has judged this version already
	}

	trend := Unclear
	for _, tasks := range serving.Slots(tx, svc.Id) {
		if slices.ContainsFunc(tasks, r.staysUp) {
			return StaysUp
		}
		if r.failuresInARow(tasks) >= needed {
			trend = KeepsFailing
		}
	}
	return trend
}

// IsPaused reports whether an update or a rollback is.
func IsPaused(svc *store.Service) bool {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	return state == swarm.UpdateStatePaused || state == swarm.UpdateStateRollbackPaused
}

// staysUp reports whether a task runs, and for longer than a moment between two crashes.
func (r *reading) staysUp(t *store.Task) bool {
	return r.runs(t) && r.now.Sub(time.Unix(0, t.Started)) >= specdefault.Monitor
}

// failuresInARow returns how often the current spec has just failed in a slot, given its tasks with the oldest first.
func (r *reading) failuresInARow(tasks []*store.Task) int {
	newest := tasks[len(tasks)-1]
	if !r.upToDate(newest) || newest.State.Terminal() && !r.failed(newest) {
		return 0
	}
	failures := 0
	for _, t := range slices.Backward(tasks) {
		if !t.State.Terminal() {
			continue
		}
		if !r.upToDate(t) || !r.failed(t) || !r.recent(t.Updated) {
			break
		}
		failures++
	}
	// The orchestrator counts only quick crashes, but also in a cluster that keeps no ended tasks.
	return max(failures, int(newest.Restarts.GetCrashes()))
}
