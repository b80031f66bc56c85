// This file decides whether the new tasks of an update have to listen on one of their published TCP targets.

package dispatcher

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
)

// targetSurvey is how the tasks of a service have listened since its update began. It also lasts through the updates that supersede
// that one, because the old tasks that are left by then prove nothing: there may be none, or only a standby that has taken over.
type targetSurvey struct {
	hadOldTask bool
	// sawException says that some task did not listen on a published target, or that its node had yet to say so.
	sawException bool

	oldTaskRuns bool   // at the last look
	lookedAt    uint64 // the version of the store, so that a large batch costs one look
}

// needsTarget decides for a task that was just placed. Its node reads only the first assignment, so the answer is never revised.
func (d *Dispatcher) needsTarget(tx store.ReadTx, t *store.Task) bool {
	if t.State >= api.TaskRunning {
		return false
	}

	survey := d.refreshTargetSurvey(tx, t.ServiceID)
	if survey == nil || !survey.hadOldTask || survey.sawException {
		return false
	}

	svc := tx.Service(t.ServiceID)
	if t.Revision < lineage.UpdateRevision(svc) {
		return false
	}

	// A paused update has had its verdict. A further failure is of use only if it leaves the clients to an old task.
	isPaused := swarm.UpdateState(svc.UpdateStatus.GetState()) == swarm.UpdateStatePaused
	return !isPaused || survey.oldTaskRuns
}

// refreshTargetSurvey returns the survey of a service whose update is running or paused, and otherwise nil.
func (d *Dispatcher) refreshTargetSurvey(tx store.ReadTx, serviceID string) *targetSurvey {
	svc := tx.Service(serviceID)
	if svc == nil || svc.Job() {
		delete(d.listeners.targetSurveys, serviceID)
		return nil
	}

	survey := d.listeners.targetSurveys[serviceID]
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	if survey == nil && state != swarm.UpdateStateUpdating {
		return nil
	}
	if survey == nil {
		survey = &targetSurvey{sawException: hasStartingOldTask(tx, svc)}
		d.listeners.targetSurveys[serviceID] = survey
	}

	switch state {
	case swarm.UpdateStateUpdating, swarm.UpdateStatePaused:
		d.lookAtTargets(tx, svc, survey)
		return survey
	case swarm.UpdateStateCompleted, swarm.UpdateStateRollbackCompleted:
		delete(d.listeners.targetSurveys, serviceID)
	case "": // A write has cleared the state, and the orchestrator may be about to begin the next update.
		if lineage.Proven(tx, svc) {
			delete(d.listeners.targetSurveys, serviceID)
		}
	}
	return nil
}

// hasStartingOldTask reports whether a task from before the update is still on its way. It may be a standby, which is slow to be let run.
func hasStartingOldTask(tx store.ReadTx, svc *store.Service) (found bool) {
	update := lineage.UpdateRevision(svc)
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		found = t.Revision() < update && t.State() >= api.TaskAssigned && t.State() < api.TaskRunning
		return !found
	})
	return found
}

// lookAtTargets adds the running tasks to a survey. New ones count too: they show a standby that has been replaced already.
func (d *Dispatcher) lookAtTargets(tx store.ReadTx, svc *store.Service, survey *targetSurvey) {
	if survey.sawException || survey.lookedAt == tx.Version() {
		return
	}
	survey.lookedAt = tx.Version()
	survey.oldTaskRuns = false

	update := lineage.UpdateRevision(svc)
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		n := d.nodes[t.NodeID()]
		if t.State() != api.TaskRunning || n == nil || n.rec.Status.GetState() == nodeDown {
			return true
		}

		if t.Revision() < update {
			survey.hadOldTask = true
			survey.oldTaskRuns = true
		}

		open := d.listeners.reports[t.ID()].GetPorts()
		isOpenTarget := func(p *api.PortConfig) bool { return p.Protocol == "tcp" && slices.Contains(open, p.Target) }
		survey.sawException = !slices.ContainsFunc(portsOfRevision(svc, t.Revision()), isOpenTarget)
		return !survey.sawException
	})
}
