package apps

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/slots"
	"skein/manager/store"
)

// givenUp judges a job without a schedule by the newest task of a slot: the orchestrator retires a failed task and creates the next in one
// transaction. A hook does not count, since it fails its deploy, and stays behind when that is rolled back.
func (v *tally) givenUp(tx store.ReadTx, t store.TaskRef) {
	isRetired := slots.HasFailed(t.State()) && t.Desired() == api.TaskShutdown
	if !isRetired || v.Has(health.JobFailed) {
		return
	}

	isPlainJob := v.svc.Job() && !cronjob.Is(v.svc.Spec) && v.svc.Spec.Labels[project.LabelHook] == ""
	if isPlainJob {
		v.add(health.Degraded, health.JobFailed, "the job has failed, and is not tried again: %s", v.cause(tx, t))
	}
}

// runs judges a cron job. A run hangs when two later ones have come due, and it has taken three times as long as any that succeeded.
func (v *verdict) runs(job cronjob.Job) {
	var usual time.Duration
	var last cronjob.Run
	for _, r := range job.Runs {
		switch r.State {
		case cronjob.Succeeded:
			usual, last = max(usual, r.Ended.Sub(r.Started)), r
		case cronjob.Failed:
			last = r
		}
	}
	if last.State == cronjob.Failed {
		v.add(health.Degraded, health.JobFailed, "run %d failed: %s", last.Number, last.Reason)
	}
	i := slices.IndexFunc(job.Runs, func(r cronjob.Run) bool { return r.State == cronjob.Running })
	if i < 0 || job.Deadline > 0 { // its owner has said how long a run may take
		return
	}
	r := job.Runs[i]
	if took := v.now.Sub(r.Started); took > 3*usual && job.Times.Next(job.Times.Next(r.Started)).Before(v.now) {
		v.add(health.Degraded, health.JobHangs, "run %d hangs: it has not ended after %s, and later runs are due", r.Number, printable.Duration(took))
	}
}
