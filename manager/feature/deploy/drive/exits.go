package drive

import (
	"fmt"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/runtime/reason"
)

// This file decides about a paused update whose tasks have all exited with 0 and are not restarted. That may be a broken server, or the
// fix for a setup script that hung. The orchestrator pauses for both.

// completeFinishedUpdates ends the pauses that a successful deploy has found harmless. They would keep the app degraded for ever.
func (p *pass) completeFinishedUpdates() {
	for _, st := range p.Steps {
		svc, status := p.service(st.Name), p.status[st.Name]
		allCompleted := status.Wanted > 0 && status.Completed >= status.Wanted
		if svc == nil || !servicestatus.IsPaused(svc) || !allCompleted {
			continue
		}

		if st.Stake().IsResponsible() && servicestatus.ExitedInPlaceOfRunning(p.tx.Task(svc.UpdateStatus.Why().Name)) {
			const text = `warning: service %s was running, but its new version has exited with 0 and is not restarted. If it should keep running: skein rollback %s`
			p.Warnings = append(p.Warnings, fmt.Sprintf(text, svc.Name, p.Stack))
		}

		completed := &api.UpdateStatus{
			ServiceId: svc.Id,
			State:     string(swarm.UpdateStateCompleted),
			Started:   svc.UpdateStatus.Started,
			Completed: p.now.UnixNano(),
			Message:   "update completed",
			Reason:    reason.Reason{Code: reason.Rolling}.Encode(),
		}
		if svc.UpdateStatus.State == string(swarm.UpdateStateRollbackPaused) {
			completed.State = string(swarm.UpdateStateRollbackCompleted)
			completed.Message = "rollback completed"
		}
		p.tx.Add(ledger.ExpectService(svc))
		p.tx.Add(&api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: completed}})
	}
}
