// This file keeps a deploy from being rolled back for a service that was failing before it began. The rollback would not cure that
// service, and would take back what the deploy has done for the others.

package deploy

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// failsInFallback reports whether a service, which may be nil, keeps failing in the version that a rollback would return to.
func failsInFallback(tx store.ReadTx, svc *store.Service, fallback revision, now time.Time) bool {
	if svc == nil || svc.Job() { // each run of a job or hook has to do its own work
		return false
	}
	returnsTo := fallback.Services[svc.Name].Spec
	if returnsTo == nil || !runsTasksOf(svc.Spec, returnsTo) {
		return false
	}
	trend := servicestatus.TrendOf(tx, svc, now)
	if trend == servicestatus.StaysUp {
		return false // A bad version could take that task away, so a rollback has something to restore.
	}
	// What has replaced a failing version may hang instead of crashing.
	return trend == servicestatus.KeepsFailing || !lineage.Proven(tx, svc) && replacedFailingVersion(tx, svc)
}

// noteFailingServices records, as a deploy begins, which of its services are failing.
func (r *record) noteFailingServices(tx store.ReadTx, fallback revision) {
	for _, st := range r.Steps {
		if svc := realService(tx, st.Name); failsInFallback(tx, svc, fallback, r.Started) {
			st.Footing = footingOf(tx, svc)
			st.Footing.Failing = true
		}
	}
}

// warnOfFailingServices has to run before the plan changes its copy of the cluster.
func (p *planner) warnOfFailingServices(context.Context) error {
	p.view(func(tx store.ReadTx) {
		fallback, _ := p.rec.chooseFallback(tx, p.before, p.Checked != "")
		for _, name := range keys(p.before.Services) {
			stays := slices.ContainsFunc(p.Services, func(s project.Service) bool { return s.Spec.Name == name })
			if stays && failsInFallback(tx, realService(tx, name), fallback, time.Now()) {
				p.Event(project.Warns, `service %s is already failing. If it still fails, this deploy ends as failed, `+
					`but is not rolled back for it. See "skein why %[1]s"`, name)
			}
		}
	})
	return nil
}

func (st *step) wasFailing() bool { return st.Footing != nil && st.Footing.Failing }

// failsAsBefore reports whether the step has failed, as its service did before the deploy.
func (st *step) failsAsBefore() bool { return st.wasFailing() && st.State == project.Failed }

// failureAsBefore is the failure of a step whose service was failing before the deploy.
func failureAsBefore(service string, s stake, cause *project.Cause) *failure {
	why := service + " was already failing before this deploy"
	if !s.isResponsible() {
		why = "the deploy has not changed " + service
	}
	return &failure{cause: cause, whyNoRollback: why, asBefore: service}
}

// returnedByItself reports whether a service's own failure_action has rolled it back. The old version may have failed again since.
func (st *step) returnedByItself(svc *store.Service, status servicestatus.Status) bool {
	if st.stake() != stakeOwn || st.FailureAction != string(swarm.UpdateFailureActionRollback) {
		return false
	}
	return status.Returned != nil || svc.UpdateStatus.GetState() == string(swarm.UpdateStateRollbackPaused)
}

// keepChanges prepares the end of a deploy that fails for a service that was failing before.
func (p *pass) keepChanges(f failure) {
	failsAnew := func(st *step) bool { return st.State == project.Failed && !st.wasFailing() }
	p.Stands = !slices.ContainsFunc(p.Steps, failsAnew)
	outcome := "nothing was rolled back"
	if st := p.step(f.asBefore); st.returnedByItself(p.service(st.Name), p.status[st.Name]) {
		outcome = "only its own failure_action has rolled it back, and the other services keep their changes"
	}
	f.cause.Message += ". It was already failing before this deploy, so " + outcome

	var waiting []string
	for _, st := range p.Steps {
		if st.State != project.Waiting || !st.stake().isResponsible() {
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

// isBaseline reports whether later deploys that fail return to what this one has left.
func (r *record) isBaseline() bool { return r.State == project.Succeeded || r.Stands }

// isGood reports whether a rollback by hand may choose the revision. One that stands beside a failing service must have been written
// whole, have brought some service a version that works, and hold no unproven one.
func (r *record) isGood() bool {
	if !r.Stands {
		return r.State == project.Succeeded
	}
	leftOut := func(st *step) bool {
		lacksProof := st.State == project.Running && st.stake() == stakeNone && !st.wasFailing()
		return st.State == project.Waiting || lacksProof
	}
	worked := func(st *step) bool {
		return st.State == project.Succeeded && st.Action != "" && st.Action != project.Run
	}
	return slices.ContainsFunc(r.Steps, worked) && !slices.ContainsFunc(r.Steps, leftOut)
}

// replacedFailingVersion reports whether a service got its version in place of one that was failing. That one is no better to return to.
func replacedFailingVersion(tx store.ReadTx, svc *store.Service) bool {
	for _, rec := range history(tx, svc.Spec.Labels[api.StackLabel]) {
		st := rec.step(svc.Name)
		if st == nil || !rec.isBaseline() {
			continue
		}
		deployed := revisions.Get(tx, rec.ID).Value.Services[svc.Name].Spec
		leftFailing := st.wasFailing() && st.State != project.Succeeded
		return leftFailing && deployed != nil && runsTasksOf(svc.Spec, deployed)
	}
	return false
}
