package secrets

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/feature/answers"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file reads from services and tasks how far a rotation is.

// maxStall is how long an update may bring no task up, beyond its own delays, before the site is judged without it.
const maxStall = 10 * time.Minute

type progress struct {
	phase answers.Phase
	// moving says that new tasks are starting or being monitored. Otherwise the update may be waiting for the room of the kept task.
	moving bool
}

func progressOf(tx store.ReadTx, svc *store.Service, started, now time.Time) progress {
	if hasFailed(svc) {
		return progress{phase: answers.Left}
	}
	if lineage.Proven(tx, svc) {
		return progress{phase: answers.Done}
	}
	type slot struct {
		number uint64
		node   string // of a global service
	}
	config := orchestrator.UpdateConfigOf(svc.Spec)
	isNew := lineage.UpToDate(tx, svc)
	slots, ready := map[slot]bool{}, map[slot]bool{}
	lastStart := started.UnixNano()
	moving := false
	for _, t := range tx.TasksByService(svc.Id) {
		findsNoNode := t.State < api.TaskAssigned && t.Status.GetErr() != ""
		if t.State.Terminal() || t.Desired >= api.TaskRemove || findsNoNode || orchestrator.OnDownNode(tx, t) {
			continue
		}
		at := slot{number: uint64(t.Slot)}
		if t.Slot == 0 {
			at.node = t.NodeID
		}
		slots[at] = true
		switch {
		case !isNew(t) || t.Desired > api.TaskRunning:
		case t.State < api.TaskRunning:
			moving = true
		default:
			ready[at] = true
			lastStart = max(lastStart, t.Started)
			passed, _ := orchestrator.PassedMonitor(tx, t, int64(config.Monitor), now.UnixNano())
			moving = moving || !passed
		}
	}
	allReady := len(ready) > 0 && len(ready) == len(slots)
	switch {
	case allReady && !moving:
		return progress{phase: answers.Done}
	case now.Sub(time.Unix(0, lastStart)) > maxStall+config.Delay+config.Monitor:
		return progress{phase: answers.Left}
	case allReady:
		return progress{phase: answers.Ready, moving: true}
	case len(ready) == 0:
		return progress{phase: answers.Starting, moving: true}
	}
	return progress{phase: answers.Rolling, moving: moving}
}

// hasFailed reports whether the newest update of a service was paused or rolled back for a failure.
func hasFailed(svc *store.Service) bool { return svc.UpdateStatus.Why().Code.Failure() }

// changedByOthers reports whether the site's answers may be due to a later change. They must not bring a replaced secret back.
func changedByOthers(tx store.ReadTx, stack string, rotation *answers.Rotation) bool {
	for id, revision := range rotation.Revisions {
		svc := tx.Service(id)
		if svc == nil || lineage.UpdateRevision(svc) != revision && !hasFailed(svc) {
			return true
		}
	}
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		isOther := stackOf(svc) == stack && rotation.Revisions[svc.Id] == 0 && !svc.Job()
		return isOther && svc.RevisionCreated() > rotation.Started.UnixNano() && hasNewVersion(svc)
	})
}
