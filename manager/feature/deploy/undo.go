package deploy

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/orchestrator"
	"skein/manager/store/decision"
	"skein/manager/store/versions"
	"skein/runtime/reason"
)

// fail begins the rollback of the stack, or ends the deploy and says why there is none.
func (p *pass) fail(f failure) {
	explainEnd(f.cause, p.service(f.cause.Service))
	fallback := fallbacks.Get(p.tx, p.Stack).Value
	stays := cmp.Or(f.stays, p.noRollback(fallback, f.cause))
	if stays == "" {
		if err := p.returnData(fallback); err != nil {
			p.tx.changes, stays = nil, err.Error()
		}
	}
	if stays != "" {
		p.log("Not rolling back: %s", stays)
		for _, st := range p.Steps {
			p.stopHook(st)
		}
		p.end(p.tx, project.Failed, f.cause)
		return
	}
	p.State, p.Cause, p.Progress = project.RollingBack, f.cause, p.now
	p.log("Rolling back: %s", f.cause.Message)
	p.dropPlan(p.tx)
	data := capture(p.tx, p.Stack).settings().undo(fallback.settings(), p.target.settings()).Data
	for _, st := range slices.Backward(p.Steps) { // ports are handed back as they were handed over
		if !p.stopHook(st) && (st.Inherited || st.Action != "" && !st.Written.IsZero()) {
			p.undo(st, fallback.Services[st.Name], data)
		}
	}
	if p.Cancelled == "" {
		p.tx.Add(decision.Record(api.Decision{Time: p.now, Action: "rollback", Object: p.ID, Stack: p.Stack, Reason: f.cause.Message}))
	}
	p.Cancelled = ""
	p.wakeAt(p.now)
}

func (p *pass) noRollback(fallback revision, cause *project.Cause) string {
	switch {
	case p.Options.NoRollback:
		return "it was turned off for this deploy"
	case len(fallback.Services) == 0:
		return "the stack has no good revision yet"
	case p.Cancelled == "" && decision.Frozen(p.tx, p.service(cause.Service)):
		return "the cluster or the service is frozen"
	}
	return ""
}

// stopHook removes a hook that has not ended: it must not run when its deploy is over. It reports whether it did.
func (p *pass) stopHook(st *step) bool {
	svc := p.service(st.Name)
	if svc == nil || hookOf(svc.Spec) == "" || st.State != project.Running || st.Action == "" {
		return false
	}
	remove(p.tx, svc)
	p.log("Removing service %s", st.Name)
	st.State = project.Failed
	return true
}

// returnData takes back the versions of secrets and configs that the deploy made current.
func (p *pass) returnData(fallback revision) error {
	for _, id := range keys(fallback.Data) {
		was, is := fallback.Data[id].Version, p.target.Data[id].Version
		if was == is || protected(p.Options, id) || p.tx.Dependency(id) == nil || versions.Current(p.tx, id) != is {
			continue
		}
		if err := versions.Return(p.tx, id, was); err != nil {
			return err
		}
	}
	return nil
}

// undo returns one service to what it was, unless somebody else has changed it since.
func (p *pass) undo(st *step, was service, data orchestrator.Settings) {
	have, wrote := p.service(st.Name), p.target.Services[st.Name].Spec
	if was.Spec != nil {
		was.Spec = p.undoneSpec(have, was.Spec, wrote, data)
	}
	switch {
	case have == nil && (was.Spec == nil || wrote != nil), was.Spec != nil && runsWhenWritten(was.Spec):
		return
	case was.Spec == nil:
		remove(p.tx, have)
		p.log("Removing service %s", st.Name)
	case have != nil && fields(have.Spec, was.Spec) == nil && (p.status[st.Name].Returned != nil || slices.Equal(have.RegistryAuth(have.Revision), was.Auth)):
		// It has rolled back by itself.
	case have != nil && !st.Inherited && (wrote == nil || fields(have.Spec.TaskTemplate, wrote.TaskTemplate) != nil):
		p.log("Leaving service %s: somebody else has changed it", st.Name)
		return
	default:
		was.ID = api.NewID() // if it is made again: tasks with the old one may still be stopping
		rec := put(p.tx, have, was, rollingBack(reason.DeployFailed, "due to failure of deploy "+p.ID+": "+p.Cause.Message))
		rec.Author, rec.Note, rec.ForgetPrevious = orchestrator.AuthorSkein, "rollback of deploy "+p.ID, true
		if have != nil {
			orchestrator.NoteRollback(p.tx, have, rec, 0)
		}
		p.log("Rolling back service %s", st.Name)
	}
	st.State, st.Written, st.Most = project.RollingBack, p.now, 0
}

// watchRollback ends the deploy when the services are back. A rollback is never rolled back.
func (p *pass) watchRollback() {
	var cause *project.Cause
	for _, st := range p.Steps {
		if st.State != project.RollingBack {
			continue
		}
		if svc := p.service(st.Name); svc == nil {
			st.State, st.Ready, st.Wanted, st.Detail = project.RolledBack, 0, 0, ""
		} else if status := p.observe(st, svc, st.Written); status.Done {
			st.State = project.RolledBack
		} else if status.Failure != nil {
			st.State, cause = project.Failed, status.Failure
		}
	}
	switch late := p.overdue(); {
	case cause != nil:
		p.end(p.tx, project.Failed, cause)
	case !p.any(project.RollingBack):
		p.end(p.tx, project.RolledBack, nil)
	case p.Cancelled != "":
		p.end(p.tx, project.Failed, &project.Cause{Message: "cancelled by " + p.Cancelled})
	case late != nil:
		p.end(p.tx, project.Failed, late.cause)
	}
}
