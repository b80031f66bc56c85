package updates

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/feature/answers"
	"skein/manager/feature/answers/progress"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/runtime/errkind"
)

// This file tells Docker's client the verdict. Its progress display lists the tasks five times a second. It exits with 0 once all have
// run for the monitor time, even while the update is held, and also after a rollback. Only an error of that list makes it exit with 1.

const (
	// pollLag is how long the display may need from one list to the next on a busy machine.
	pollLag = 2 * time.Second
	// maxHoldUp keeps a request below the timeouts of reverse proxies.
	maxHoldUp = 30 * time.Second
)

// AwaitVerdict implements control.UpdateJudge.
func (j *Judge) AwaitVerdict(ctx context.Context, serviceRef string) (isStillOpen bool, _ error) {
	changes := j.store.Watch(store.KindService, store.KindDocument)
	defer changes.Close()
	limit := time.After(maxHoldUp)

	var rolledBack error
	for {
		changes.Discard()

		var status *api.UpdateStatus
		var isOpen bool
		j.store.View(func(tx store.ReadTx) {
			if svc, err := tx.FindService(serviceRef); err == nil {
				status = automaticRollback(svc)
				isOpen = wouldEndBeforeVerdict(tx, svc, time.Now())
			}
		})

		// A display that meets the rollback fails when that is over. It is held for pollLag at least, so that the next command of a
		// script does not meet the same rollback.
		var recentFor time.Duration
		if status != nil {
			recentFor = time.Until(time.Unix(0, status.Started).Add(pollLag))
			isOpen = status.State == string(swarm.UpdateStateRollbackStarted) || recentFor > 0
			if isOpen {
				rolledBack = errkind.Conflict("%s", status.Message)
			}
		}
		if !isOpen {
			return false, rolledBack
		}

		var noLongerRecent <-chan time.Time
		if recentFor > 0 {
			noLongerRecent = time.After(recentFor)
		}
		select {
		case <-changes.C():
		case <-noLongerRecent:
		case <-limit:
			return true, rolledBack
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// automaticRollback returns the status of a service whose last write is the rollback of a failed update, and else nil.
func automaticRollback(svc *store.Service) *api.UpdateStatus {
	state := swarm.UpdateState(svc.UpdateStatus.GetState())
	isRollback := state == swarm.UpdateStateRollbackStarted || state == swarm.UpdateStateRollbackCompleted
	if isRollback && progress.HasFailed(svc) && lineage.UpdateRevision(svc) == svc.Revision {
		return svc.UpdateStatus
	}
	return nil
}

// wouldEndBeforeVerdict reports whether the display is about to say "converged" of an update that is held.
func wouldEndBeforeVerdict(tx store.ReadTx, svc *store.Service, now time.Time) bool {
	isUpdating := svc.UpdateStatus.GetState() == string(swarm.UpdateStateUpdating)
	if !isUpdating || updatestate.Read(tx, svc.Id).Hold == updatestate.NoHold {
		return false
	}

	p := progress.Of(tx, svc, time.Unix(0, svc.UpdateStatus.Started), now)
	allRun := p.Phase == answers.Ready || p.Phase == answers.Done
	return allRun && now.Sub(p.LastStart) >= orchestrator.UpdateConfigOf(svc.Spec).Monitor-pollLag
}
