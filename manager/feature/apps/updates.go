package apps

import (
	"cmp"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/feature/deploy/drive"
	"skein/manager/orchestrator"
	"skein/manager/orchestrator/policy"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/runtime/reason"
)

// unfinishedStates has the states in which tasks may run another version than the service's spec names.
var unfinishedStates = map[swarm.UpdateState]health.Update{
	swarm.UpdateStateUpdating:        {},
	swarm.UpdateStatePaused:          {Paused: true},
	swarm.UpdateStateRollbackStarted: {Rollback: true},
	swarm.UpdateStateRollbackPaused:  {Rollback: true, Paused: true},
}

var updateWaits = map[policy.Wait]health.UpdateWait{
	policy.ForStart:     health.WaitsForStart,
	policy.ForProof:     health.WaitsForProof,
	policy.ForDelay:     health.WaitsForDelay,
	policy.ForResponses: health.WaitsForResponses,
	policy.ForMonitor:   health.WaitsForMonitor,
	policy.ForNode:      health.WaitsForNode,
}

// isUpdating leaves out jobs, and services that are stopped, asleep or scaled to 0: they want no task.
func (v *verdict) isUpdating() bool {
	_, isUnfinished := unfinishedStates[updateState(v.svc)]
	return isUnfinished && v.Wanted > 0
}

// update says how far an unfinished update is. It must be the last rule, because it leaves out what other reasons say.
func (v *verdict) update(tx store.ReadTx, stall drive.Stall) {
	u := unfinishedUpdate(tx, v.ID, v.now)
	v.Update = u

	// What is said of a stuck deploy has the count and the wait already.
	if u != nil && stall.Service != v.Name {
		v.advise(health.Updating, describeUpdate(v.Service), "")
	}
}

func describeUpdate(s health.Service) string {
	u := s.Update
	kind, version := "update", "new"
	if u.Rollback {
		kind, version = "rollback", "earlier"
	}
	if u.Paused {
		kind = "paused " + kind
	}

	text := fmt.Sprintf("%s: %d of %d tasks have the %s version", kind, u.UpToDate, u.Wanted, version)
	if u.Detail != "" && !reasonExplainsWait(s) {
		text += "; " + u.Detail
	}
	return text
}

// reasonExplainsWait reports whether another reason of a service says what its update waits for.
func reasonExplainsWait(s health.Service) bool {
	if s.Update.Wait == health.WaitsForStart && s.Has(health.AwaitsStop) {
		return true
	}

	waitsForTask := s.Update.Wait == health.WaitsForNode || s.Update.Wait == health.WaitsForStart
	return waitsForTask && s.Has(health.NoTask, health.FewTasks, health.Unhealthy, health.MemberWaits)
}

func updateState(svc *store.Service) swarm.UpdateState {
	return swarm.UpdateState(svc.UpdateStatus.GetState())
}

// unfinishedUpdate returns nil if the update has ended meanwhile, or has no task to bring up.
func unfinishedUpdate(tx store.ReadTx, serviceID string, now time.Time) *health.Update {
	svc := tx.Service(serviceID)
	if svc == nil {
		return nil
	}
	update, isUnfinished := unfinishedStates[updateState(svc)]
	if !isUnfinished {
		return nil
	}

	status := servicestatus.Read(tx, svc, time.Unix(0, svc.UpdateStatus.Started), now)
	if status.Wanted == 0 {
		return nil
	}

	// A task that is kept in service although it fails its health check runs the version too.
	update.UpToDate = min(status.Ready+status.Unhealthy, status.Wanted)
	update.Wanted = status.Wanted
	if !update.Paused {
		update.Wait, update.Detail = waitOfUpdate(tx, svc, status, now)
		update.Detail = decision.OneLine(update.Detail, maxText)
	}
	return &update
}

// waitOfUpdate prefers what keeps a task from running, which may last for ever, to the pace of the update.
func waitOfUpdate(tx store.ReadTx, svc *store.Service, status servicestatus.Status, now time.Time) (health.UpdateWait, string) {
	// The detail of a canary whose tasks have no trouble is its own message.
	message := svc.UpdateStatus.Message
	isCanary := svc.UpdateStatus.Why().Code == reason.Canary
	if isCanary && cmp.Or(status.Detail, message) == message {
		return health.WaitsForCanary, message
	}

	pace := orchestrator.WaitOf(tx, svc, now)
	switch {
	case status.Detail == "":
		return updateWaits[pace], pace.String()
	case status.NoNode > 0, pace == policy.ForNode, hasRefusedTask(tx, svc):
		return health.WaitsForNode, "waiting: " + status.Detail
	}
	return health.WaitsForStart, "waiting: " + status.Detail
}

// hasRefusedTask reports whether the scheduler has found no node for a task, also beside an old one that serves.
func hasRefusedTask(tx store.ReadTx, svc *store.Service) (refused bool) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		refused = t.State() < api.TaskAssigned && t.Desired() <= api.TaskRunning && t.Complaint().GetErr() != ""
		return !refused
	})
	return refused
}
