package deploy

import (
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// addRollout adds the site's answers to the status of a service, if package updates judges an update that did not begin before since.
func addRollout(s *servicestatus.Status, tx store.ReadTx, svc *store.Service, since time.Time) {
	rollout := answers.Rollouts.Get(tx, answers.SiteOf(svc)).Value
	if rollout.Revisions[svc.Id] != lineage.UpdateRevision(svc) || rollout.Started.Before(since) {
		return
	}

	fault := rollout.Site.Fault
	switch {
	case fault == nil && rollout.IsByHand(svc.Id) && !updatestate.Read(tx, svc.Id).IsHeld():
		// The judge is through with this update, so the command need not wait for somebody else's.
	case fault == nil || s.Failure != nil:
		s.Done = false
	default:
		s.Done = false

		// Without the task: the caller may have no right to read the log of another service.
		s.Failure = &project.Cause{Service: svc.Name, Message: fault.Cause.Message}
	}
}
