// This file keeps a deploy from being rolled back for a service that was failing before it began. The rollback would not cure that
// service, and would take back what the deploy has done for the others.

package drive

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// NoteFailingServices records, as a deploy begins, which of its services are failing.
func NoteFailingServices(r *ledger.Record, tx store.ReadTx, fallback ledger.Revision) {
	for _, st := range r.Steps {
		if svc := ledger.RealService(tx, st.Name); ledger.FailsInFallback(tx, svc, fallback, r.Started) {
			st.Footing = FootingOf(tx, svc)
			st.Footing.Failing = true
		}
	}
}

// failsAsBefore reports whether the step has failed, as its service did before the deploy.
func failsAsBefore(st *ledger.Step) bool { return st.WasFailing() && st.State == project.Failed }

// failureAsBefore is the failure of a step whose service was failing before the deploy.
func failureAsBefore(service string, s ledger.Stake, cause *project.Cause) *failure {
	why := service + " was already failing before this deploy"
	if !s.IsResponsible() {
		why = "the deploy has not changed " + service
	}
	return &failure{cause: cause, whyNoRollback: why, asBefore: service}
}

// returnedByItself reports whether a service's own failure_action has rolled it back. The old version may have failed again since.
func returnedByItself(st *ledger.Step, svc *store.Service, status servicestatus.Status) bool {
	if st.Stake() != ledger.StakeOwn || st.FailureAction != string(swarm.UpdateFailureActionRollback) {
		return false
	}
	return status.Returned != nil || svc.UpdateStatus.GetState() == string(swarm.UpdateStateRollbackPaused)
}

// keepChanges prepares the end of a deploy that fails for a service that was failing before.
func (p *pass) keepChanges(f failure) {
	failsAnew := func(st *ledger.Step) bool { return st.State == project.Failed && !st.WasFailing() }
	p.Stands = !slices.ContainsFunc(p.Steps, failsAnew)
	outcome := "nothing was rolled back"
	if st := p.Step(f.asBefore); returnedByItself(st, p.service(st.Name), p.status[st.Name]) {
		outcome = "only its own failure_action has rolled it back, and the other services keep their changes"
	}
	f.cause.Message += ". It was already failing before this deploy, so " + outcome

	var waiting []string
	for _, st := range p.Steps {
		if st.State != project.Waiting || !st.Stake().IsResponsible() {
			continue
		}
		waiting = append(waiting, st.Name)
		if st.Inherited { // it still has what an earlier failed deploy has left
			p.Stands = false
		}
	}
	if len(waiting) > 0 {
		f.cause.Message += ". These services wait for it and were not changed: " + strings.Join(waiting, ", ")
	}
}
