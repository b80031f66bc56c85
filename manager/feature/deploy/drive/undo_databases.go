// This file lets a database with a new image finish its update while the rest of the deploy is rolled back. MySQL converts its files
// before it listens, so an app can fail at the very time when the old image can no longer open them.

package drive

import (
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/volumes"
)

// mayConvert reports whether the deploy gives a service an image from which a rollback may be unable to return.
func (p *pass) mayConvert(name string) bool {
	if p.Step(name).OtherDirectory {
		return false
	}
	return volumes.Open(p.tx, nil).MayConvert(p.fallback().Services[name].Spec, p.target.Services[name].Spec)
}

// awaitsDatabaseStart reports whether a rollback is better begun later. An app that exits without its database would do so in its old
// version too, which would pause the rollback.
func (p *pass) awaitsDatabaseStart() bool {
	if p.Site != nil && p.Site.Fault != nil {
		return false // The app responds.
	}

	for _, st := range p.Steps {
		status := p.status[st.Name]
		isStarting := st.State == project.Running && status.Ready == 0 && len(status.Assigned) > 0
		if isStarting && p.isConverting(st) {
			return true
		}
	}
	return false
}

// letDatabasesFinish takes the databases that may be converting their files out of the rollback, and returns the other steps.
// It does not ask whether a new task has started, since one could between this pass and its commit.
func (p *pass) letDatabasesFinish() (others []*ledger.Step) {
	for _, st := range p.Steps {
		if !p.isConverting(st) {
			others = append(others, st)
			continue
		}

		st.Finishes = true
		st.State = project.Running // Errors of the site may have failed the step. Only its tasks count from now on.
	}
	return others
}

func (p *pass) isConverting(st *ledger.Step) bool {
	svc := p.service(st.Name)
	if svc == nil || !st.Stake().IsResponsible() || !p.mayConvert(st.Name) {
		return false
	}

	isWritten := st.Action == "" || !st.Written.IsZero()
	return isWritten && ledger.HasTemplateOf(svc.Spec, p.target.Services[st.Name].Spec)
}

// watchDatabases gives the verdict on those that finish their update. One that fails goes back after all.
func (p *pass) watchDatabases() {
	var failed []*ledger.Step
	for _, st := range p.finishingDatabases() {
		if !p.isConverting(st) {
			failed = append(failed, st) // It has rolled back by itself, or somebody has changed it. undoSteps tells which.
			continue
		}

		const needsProof = true
		svc := p.service(st.Name)
		status := p.observe(st, svc, st.Written, needsProof)
		switch {
		case status.Done || status.Failure != nil && ledger.HasCompletedUpdate(svc):
			st.State = project.Succeeded
			p.Log("Leaving service %s: its new image may have converted its files", st.Name)
			p.Cause.Message += ". Service " + ledger.ExplainKeptDatabase(svc.Spec)
		case status.Failure != nil:
			failed = append(failed, st)
		}
	}
	p.sendBack(failed)
}

// finishingDatabases returns the steps whose verdict the rollback still waits for.
func (p *pass) finishingDatabases() []*ledger.Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(st *ledger.Step) bool { return !st.Finishes || st.State != project.Running })
}

// sendBack has databases join the rollback.
func (p *pass) sendBack(steps []*ledger.Step) {
	if len(steps) == 0 {
		return
	}

	for _, st := range steps {
		st.Finishes = false
		st.State = project.Failed
	}
	p.undoSteps(steps, p.fallback())
	p.Progress = p.now
	p.wakeAt(p.now)
}

// leavesItsCause reports whether a rollback has undone nothing, because the deploy has failed for a database that stays.
func (p *pass) leavesItsCause() bool {
	blamed := p.Step(p.Cause.Service)
	return blamed != nil && blamed.Finishes && !p.hasStep(project.RolledBack)
}
