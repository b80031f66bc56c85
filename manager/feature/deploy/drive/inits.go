// This file fails a deploy whose database has crashed in its first start, and runs on what that left.

package drive

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/volumes"
)

// judgeInit amends the status of a database by its first start. It returns that start if it has failed during this deploy. An earlier
// one is the gate's business, so that it fails no rollback and no change of variables.
func (p *pass) judgeInit(svc *store.Service, status *servicestatus.Status) *volumes.FailedInit {
	catalog := volumes.Open(p.tx, nil)
	for _, failed := range catalog.FailedInits(svc.Spec) {
		if failed.Since.Before(p.Started) {
			continue
		}

		p.tx.Add(catalog.Changes()...) // The mark comes with the verdict: a rollback may remove the tasks that show it.
		status.Failure = &project.Cause{Service: svc.Name, Task: failed.CrashedTask, Node: failed.Hostname, Message: failed.Cause(svc.Name)}
		return &failed
	}

	if catalog.IsInitInDoubt(svc.Spec) {
		p.awaitRestart(svc, status)
	}
	return nil
}

// awaitRestart keeps hooks and apps off a database until its restart shows whether it runs on the files of the task that has crashed.
func (p *pass) awaitRestart(svc *store.Service, status *servicestatus.Status) {
	tasks := p.tx.TasksByService(svc.Id)
	i := slices.IndexFunc(tasks, func(t *store.Task) bool { return t.Desired <= api.TaskRunning })
	if i < 0 {
		return
	}

	status.Done = false
	status.Ready = 0
	status.Assigned = nil

	// An update pauses at the first crash. A rollback at that point would leave the files without a mark for the next deploy.
	if isFirstRestart := tasks[i].Restarts.GetAttempts() <= 1; isFirstRestart {
		status.Failure = nil
	}
}

// explainFailedInit adds the ways out. They depend on the rollback: a service that returns to its former volume must not be stopped.
func (p *pass) explainFailedInit(f *failure, failed volumes.FailedInit, svc *store.Service) {
	standing := svc.Spec
	if f.rollsBack() && p.noRollback(p.fallback(), f.cause) == "" {
		standing = p.fallback().Services[svc.Name].Spec
	}

	f.cause.Message += ". " + volumes.Open(p.tx, nil).WaysOutOf(failed, standing)
}
