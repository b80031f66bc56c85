package servicestatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// This file has the rules by which "service create", "update", "rollback" and "scale" end.

// Change is a client's write of one service.
type Change struct {
	Kind     project.ServiceChange
	Since    time.Time // later than the write before it, and not later than this one
	Replicas int       // the count before it, for a replicated service
}

// Outcome is the status of a service, as far as one change answers for it.
type Outcome struct {
	Status
	// Of the tasks that the change removes, Stopping ones have yet to end. Unconfirmed ones are on nodes that are down.
	Stopping, Unconfirmed int
	// Missing says which replicas do not run although the change is done.
	Missing []string
	// Overtaken is set if a later write has replaced the version of an update before that was out. Status then is that of the later one.
	Overtaken *Overtaking
}

// Overtaking is a write that has given a third value to a field that an update had changed.
type Overtaking struct {
	Revision uint64
	Message  string
}

// ReadChange returns how a change stands.
func ReadChange(tx store.ReadTx, svc *store.Service, change Change, now time.Time) Outcome {
	if isIdle(tx, svc) {
		return Outcome{Status: Status{Done: true}}
	}

	r := newReading(tx, svc, change.Since, now)
	r.countWanted()
	addsReplicas := change.Kind == project.ServiceCreate || isReplicated(svc) && r.Wanted > change.Replicas

	// No good version is at stake in new replicas or a job, and their program may exit until its database is up.
	onlyStarts := change.Kind == project.ServiceCreate || change.Kind == project.ServiceScale
	r.outwaitsCrashes = onlyStarts || svc.Job() || addsReplicas && svc.UpdateStatus.GetState() == ""
	r.crashesSince = svc.Meta.GetUpdated() // Since may be long before the write.
	r.ignoresRoutes = change.Kind != project.ServiceUpdate

	var overtaking *Overtaking
	if change.Kind == project.ServiceScale && isReplicated(svc) {
		r.readScaling(change.Replicas)
	} else {
		r.readAll()
		overtaking = r.judgeLaterWrites(change.Kind)

		// An update is not to blame for a replica that it has not added, as long as another one runs the database.
		if change.Kind == project.ServiceUpdate && !addsReplicas && r.Ready > 0 {
			r.ExcuseLockedOut()
		}

		answersForRoom := svc.Job() || addsReplicas && r.Returned == nil
		if !answersForRoom && r.untried == 0 {
			r.Excuse(r.Returned == nil)
		}
	}

	outcome := Outcome{Status: r.Status, Overtaken: overtaking}
	outcome.Stopping, outcome.Unconfirmed = r.countRemoved(change)
	outcome.Done = r.Done && outcome.Stopping == 0
	if outcome.Done {
		outcome.Missing = r.describeMissing()
	}
	return outcome
}

func isReplicated(svc *store.Service) bool { return !svc.Job() && svc.Spec.Mode.Global == nil }

// judgeLaterWrites tells the rollback that a client has asked for from a write that has undone its change. It returns the write that has
// overtaken an update, if any.
func (r *reading) judgeLaterWrites(kind project.ServiceChange) *Overtaking {
	if kind == project.ServiceRollback {
		r.Returned = nil
		r.Done = r.Done || r.OnlyUnhealthy // The version is back, and what else ails it may last.
	}
	if kind != project.ServiceUpdate {
		return nil
	}

	// While the update status still tells of a rollback, it has the better cause. But a second rollback undoes the first.
	fate := r.readFate()
	if fate.kind != reinstated {
		r.Returned = cmp.Or(r.Returned, r.requestedRollback())
	}
	if r.Returned != nil {
		return nil
	}

	switch fate.kind {
	case rolledBack, undone:
		r.Returned = &project.Cause{Service: r.svc.Name, Message: r.describeFate(fate)}
	case overtaken:
		return &Overtaking{Revision: fate.by.Number, Message: r.describeFate(fate)}
	}
	return nil
}

// requestedRollback returns a cause if somebody has asked for a rollback since the change.
func (r *reading) requestedRollback() *project.Cause {
	status := r.svc.UpdateStatus
	state := swarm.UpdateState(status.GetState())
	isRollback := state == swarm.UpdateStateRollbackStarted || state == swarm.UpdateStateRollbackCompleted
	if !isRollback || status.Why().Code.Failure() || !r.recent(status.Started) {
		return nil
	}
	return &project.Cause{Service: r.svc.Name, Message: `somebody asked for a rollback: see "skein service history ` + r.svc.Name + `"`}
}

// readScaling judges a replicated service only by the slots that were added to a former count.
func (r *reading) readScaling(former int) {
	ofCurrentSpec := *r

	// While an update is paused or has a canary, added replicas rightly get an earlier version.
	r.upToDate = func(*store.Task) bool { return true }

	slots := serving.Slots(r.tx, r.svc.Id)
	written := r.writtenAt()
	needed := max(0, r.Wanted-former)
	if r.Wanted == former {
		r.Returned = r.requestedRollback()
		if !r.hasUnfinishedUpdate() {
			// The same count again is how a script repeats a command that was cut off, so any replica may be one that it has added.
			written = 0
			needed = r.Wanted
		}
	}

	earlier := *r
	added := 0
	for _, tasks := range slots {
		if tasks[0].Created < written {
			earlier.readSlot(tasks)
			continue
		}

		added++
		if failed := ofCurrentSpec.failureInPause(tasks); failed != nil {
			r.broken = append(r.broken, failed)
			continue
		}
		r.readSlot(tasks)
	}
	r.Ready += earlier.Ready
	if len(slots) != r.Wanted {
		return // The orchestrator has yet to add or remove some.
	}

	// An earlier slot looks added once its first tasks are forgotten, so it is enough that as many pass as were asked for.
	needed = min(needed, added)
	r.Done = r.Passed+r.Unhealthy >= needed
	switch {
	case added-len(r.broken)-r.Abandoned-r.LockedOut >= needed:
	case len(r.broken) > 0:
		r.Failure = r.cause(r.broken[0])
	case r.LockedOut > 0:
		r.Failure = r.LockedOutCause
	default:
		r.Failure = r.cause(r.abandoned)
	}
}

// failureInPause returns the task with which a slot has failed on the version of a paused update or rollback, or nil. That version is
// known to be bad, so its restarts are not worth waiting for.
func (r *reading) failureInPause(tasks []*store.Task) *store.Task {
	if !IsPaused(r.svc) || r.failuresInARow(tasks) == 0 || slices.ContainsFunc(tasks, r.staysUp) {
		return nil
	}

	for _, t := range slices.Backward(tasks) {
		if r.failed(t) {
			return t
		}
	}
	return tasks[len(tasks)-1] // The cluster keeps no ended tasks.
}

func (r *reading) hasUnfinishedUpdate() bool {
	state := swarm.UpdateState(r.svc.UpdateStatus.GetState())
	return state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted || IsPaused(r.svc)
}

// writtenAt returns when the change was stored. Later writes may have followed it.
func (r *reading) writtenAt() int64 {
	written := r.svc.RevisionCreated()
	r.tx.Revisions(r.svc.Id, func(revision *api.Revision) bool {
		if !r.recent(revision.Created) {
			return false
		}
		written = revision.Created
		return true
	})
	return written
}

// countRemoved counts the tasks that a change ends without a successor, and that may still write to their volumes.
func (r *reading) countRemoved(change Change) (stopping, unconfirmed int) {
	var excluded map[string]bool
	if r.svc.Spec.Mode.Global != nil {
		excluded = NodesOfGlobal(r.tx, r.svc).Excluded
	}

	// An update also removes its extra replicas, which nobody needs to wait for.
	scales := change.Kind == project.ServiceScale || r.Wanted < change.Replicas || r.Wanted == 0
	removesSlots := isReplicated(r.svc) && scales

	for _, t := range r.tx.TasksByService(r.svc.Id) {
		isRemoved := excluded[t.NodeID] || removesSlots && t.Desired >= api.TaskRemove
		switch {
		case !isRemoved || !t.Live():
		case orchestrator.OnDownNode(r.tx, t):
			unconfirmed++
		default:
			stopping++
		}
	}

	if removesSlots {
		// Until the orchestrator has chosen the slots that go, it could be any.
		isEmpty := func(tasks []*store.Task) bool { return !slices.ContainsFunc(tasks, (*store.Task).Live) }
		occupied := slices.DeleteFunc(serving.Slots(r.tx, r.svc.Id), isEmpty)
		stopping += max(0, len(occupied)-r.Wanted)
	}
	return stopping, unconfirmed
}
