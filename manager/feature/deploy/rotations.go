package deploy

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// addRotation adds the site's answers to the status of a service, if its update is a rotation that did not begin before since.
func addRotation(s *servicestatus.Status, tx store.ReadTx, svc *store.Service, since time.Time) {
	rotation := answers.Rollouts.Get(tx, svc.Spec.Labels[api.StackLabel]).Value
	if rotation.Revisions[svc.Id] != lineage.UpdateRevision(svc) || rotation.Started.Before(since) {
		return
	}
	s.Done = false
	if fault := rotation.Site.Fault; fault != nil && s.Failure == nil {
		// Without the task: the caller may have no right to read the log of another service.
		s.Failure = &project.Cause{Service: svc.Name, Message: fault.Cause.Message}
	}
}
