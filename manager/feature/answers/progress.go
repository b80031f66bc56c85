package answers

import (
	"time"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file reads from services and tasks how far a rotation is.

// maxStall is how long an update may bring no task up, beyond its own delays, before the site is judged without it.
const maxStall = 10 * time.Minute

// Progress is how far the update of one service is.
type Progress struct {
	Phase Phase
	// Moving says that new tasks are starting or being monitored. Otherwise the update may be waiting for the room of the kept task.
	Moving bool
}

// ProgressOf reads the progress of an update that has begun at started.
func ProgressOf(tx store.ReadTx, svc *store.Service, started, now time.Time) Progress {
	if HasFailed(svc) {
		return Progress{Phase: Left}
	}
	if lineage.Proven(tx, svc) {
		return Progress{Phase: Done}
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
		return Progress{Phase: Done}
	case now.Sub(time.Unix(0, lastStart)) > maxStall+config.Delay+config.Monitor:
		return Progress{Phase: Left}
	case allReady:
		return Progress{Phase: Ready, Moving: true}
	case len(ready) == 0:
		return Progress{Phase: Starting, Moving: true}
	}
	return Progress{Phase: Rolling, Moving: moving}
}

// HasFailed reports whether the newest update of a service was paused or rolled back for a failure.
func HasFailed(svc *store.Service) bool { return svc.UpdateStatus.Why().Code.Failure() }
