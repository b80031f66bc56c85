package plan

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// leaveBackgroundJobs takes back the retry of failed background jobs where it would fail another change, and names the unfinished ones.
func (p *planner) leaveBackgroundJobs(tx store.ReadTx) {
	if p.Intent.FollowsDocker() {
		return
	}

	isRetry := func(st *ledger.Step) bool { return st.Action == project.Run && p.target.IsBackgroundJob(st.Name) }
	isChange := func(st *ledger.Step) bool { return st.Action != "" && !isRetry(st) }
	changesMore := len(p.plan.Changes) > 0 || slices.ContainsFunc(p.rec.Steps, isChange)

	for _, st := range p.rec.Steps {
		if isRetry(st) && changesMore && !p.repeatsDeployThatRan(tx, st.Name) {
			st.Action = ""
		}
		if st.Action != "" || !p.target.IsBackgroundJob(st.Name) {
			continue
		}

		job := tx.ServiceByName(st.Name)
		status := servicestatus.Read(tx, job, time.Time{}, time.Now())
		switch {
		case status.Failure != nil:
			p.NoticeAbout(project.Informs, st.Name, "this unchanged job has failed, and is not run again. To retry it, deploy once more without changes")
		case status.Patient || !status.Done && !ledger.HasEverCompleted(tx, job):
			p.NoticeAbout(project.Informs, st.Name, "this unchanged job has not completed, and the deploy does not wait for it")
		}
	}
}

// repeatsDeployThatRan reports whether the last deploy had the same services, and ran a job. If it was rolled back for that job, its
// repetition has changes too, and must not succeed without the job.
func (p *planner) repeatsDeployThatRan(tx store.ReadTx, job string) bool {
	last := ledger.LoadLatest(tx, p.Stack)
	if last == nil || last.Step(job) == nil || last.Step(job).Action == "" {
		return false
	}

	deployed := ledger.Revisions.Get(tx, last.ID).Value
	differs := func(name string) bool {
		return deployed.Services[name].Spec == nil || ledger.VersionInStack(deployed.ByNames(name)) != ledger.VersionInStack(p.target.ByNames(name))
	}
	return !slices.ContainsFunc(ledger.SortedKeys(p.target.Services), differs)
}
