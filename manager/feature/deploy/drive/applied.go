// This file ends a deploy whose steps have all succeeded.

package drive

import (
	"cmp"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// finish gives the verdict on a deploy that has nothing left to wait for.
func (p *pass) finish() {
	if lockedOut := p.failureOfLockedOut(); lockedOut != nil {
		p.fail(*lockedOut)
		return
	}

	siteFailure, waits := p.judgeNewRoutes()
	if waits {
		return
	}

	for _, note := range p.heard.Notes {
		p.Log("%s", note)
	}
	p.Warnings = append(p.Warnings, p.heard.Warnings...)
	p.warnOfKilledTasks()
	p.warnOfStopsOutOfMemory()
	p.completeFinishedUpdates()

	if shortfall := cmp.Or(lostEditOf(p.Record), siteFailure); shortfall != nil {
		p.fail(p.failureAfterApplying(shortfall))
		return
	}
	p.End(p.tx, project.Succeeded, nil)
}

// failureAfterApplying is the failure of a deploy that has made all its changes, while the result is not what its files say. Nothing is
// rolled back, the next deploy starts from this one, and a rollback by hand may choose it.
func (p *pass) failureAfterApplying(shortfall *project.Cause) failure {
	cause := *shortfall
	cause.Message += ". The deploy's changes stay in place"

	why := "that would not remove the cause"
	switch {
	case p.Source == project.FromRollback:
		why = "a rollback by hand is not undone for that"
	case len(p.fallback().Services) == 0:
		why = NoGoodRevision
	}
	return failure{cause: &cause, whyNoRollback: why, stands: true}
}

// lostEditOf returns the first edit of the deploy that a task has started without, or nil. The warnings name all of them.
func lostEditOf(r *ledger.Record) *project.Cause {
	for _, st := range r.Steps {
		if st.LostEdit != nil {
			return st.LostEdit
		}
	}
	return nil
}
