// Package progress reads from services and tasks how far an update is that must not complete before its verdict.
package progress

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// maxStall is how long an update may bring no task up, beyond its own delays, before the site is judged without it.
const maxStall = 10 * time.Minute

// Update is how far that of one service is.
type Update struct {
	Phase answers.Phase
	// Moving says that new tasks are starting or being monitored. Otherwise the update may be waiting for the room of the kept task.
	Moving bool
	// WaitsForNode says that no new task has found a node, so the update has changed nothing yet.
	WaitsForNode bool
	// LastStart is when the newest task of the new version began to run.
	LastStart time.Time
}

// Of reads the progress of an update that has begun at started.
func Of(tx store.ReadTx, svc *store.Service, started, now time.Time) Update {
	if HasFailed(svc) {
		return Update{Phase: answers.Left}
	}
	if lineage.Proven(tx, svc) {
		return Update{Phase: answers.Done}
	}
	type slot struct {
		number uint64
		node   string // of a global service
	}

	config := orchestrator.UpdateConfigOf(svc.Spec)
	isNew := lineage.UpToDate(tx, svc)
	slots, ready := map[slot]bool{}, map[slot]bool{}
	lastStart := started.UnixNano()
	var moving, keepsOldTask, lacksNode bool

	for _, t := range tx.TasksByService(svc.Id) {
		if t.State.Terminal() || t.Desired >= api.TaskRemove || orchestrator.OnDownNode(tx, t) {
			continue
		}
		if findsNoNode := t.State < api.TaskAssigned && t.Status.GetErr() != ""; findsNoNode {
			lacksNode = true
			continue
		}

		at := slot{number: uint64(t.Slot)}
		if t.Slot == 0 {
			at.node = t.NodeID
		}
		slots[at] = true

		switch {
		case t.Desired > api.TaskRunning:
		case !isNew(t):
			keepsOldTask = true
		case t.State < api.TaskRunning:
			moving = true
		default:
			ready[at] = true
			lastStart = max(lastStart, t.Started)
			passed, _ := orchestrator.PassedMonitor(tx, t, int64(config.Monitor), now.UnixNano())
			moving = moving || !passed
		}
	}

	p := Update{Phase: answers.Rolling, Moving: moving, LastStart: time.Unix(0, lastStart)}
	allReady := len(ready) > 0 && len(ready) == len(slots)

	// A connection pool stays with an old task for as long as that runs, and so hides the new version of a backend.
	mayBeHidden := keepsOldTask && !route.IsRouted(svc.Spec)

	switch {
	case allReady && !moving && !mayBeHidden:
		p.Phase = answers.Done
	case now.Sub(p.LastStart) > maxStall+config.Delay+config.Monitor:
		p = Update{Phase: answers.Left}
	case allReady:
		p.Phase = answers.Ready
	case len(ready) == 0:
		p = Update{Phase: answers.Starting, Moving: true, WaitsForNode: lacksNode && !moving}
	}
	return p
}

// KeepOpen makes the outcome keep updates from completing until the site has been judged with all of them. A completed update is never
// undone by itself, and Docker's client takes it for a success. updates is by service id. The outcome must have no fault.
func KeepOpen(o answers.Outcome, updates map[string]Update) {
	isOpen := len(o.Waits) > 0
	for _, p := range updates {
		hasTasksToCome := p.Moving && p.Phase != answers.Ready && !p.WaitsForNode
		isOpen = isOpen || hasTasksToCome
	}

	for id, p := range updates {
		if p.Phase != answers.Left && (isOpen || p.Moving || p.Phase == answers.Ready) {
			o.KeepUpdating(id)
		}
	}
}

// HasFailed reports whether the newest update of a service was paused or rolled back for a failure.
func HasFailed(svc *store.Service) bool { return svc.UpdateStatus.Why().Code.Failure() }
