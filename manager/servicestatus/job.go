package servicestatus

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// JobFailure returns why the current run of a job has failed for good. It is nil while restarts remain, and for cron jobs and services
// that are no jobs.
func JobFailure(tx store.ReadTx, svc *store.Service, now time.Time) *project.Cause {
	if !svc.Job() || !hasEndedAttempt(tx, svc) {
		return nil
	}

	run := Change{Kind: project.ServiceCreate, Since: time.Unix(0, svc.RevisionCreated())}
	return ReadChange(tx, svc, run, now).Failure
}

// hasEndedAttempt reports whether a task of the current run was given up before it completed. Lists of services ask for each job, and
// this spares most of them the decoding of their tasks.
func hasEndedAttempt(tx store.ReadTx, svc *store.Service) (found bool) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		found = t.Revision() == svc.Revision && t.Desired() > api.TaskRunning && t.State() != api.TaskComplete
		return !found
	})
	return found
}
