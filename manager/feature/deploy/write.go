package deploy

import (
	"cmp"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/feature/webhook"
	"skein/manager/lineage"
	"skein/manager/placement"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
	"skein/manager/store/updatestate"
	"skein/runtime/reason"
)

// noAuth in a write removes a service's registry credentials; none at all would keep them.
const noAuth = "{}"

var verbs = map[string]string{project.Create: "Creating", project.Update: "Updating", project.Run: "Running", project.Remove: "Removing"}

func (r *record) logStep(st *step, serviceID string) {
	if st.Action == project.Update {
		r.logRoutine("Updating service %s (id: %s)", st.Name, serviceID)
	} else {
		r.logRoutine("%s service %s", verbs[st.Action], st.Name)
	}
}

func (r *record) logRoutine(format string, args ...any) {
	r.log(format, args...)
	r.Events[len(r.Events)-1].Routine = true
}

// write carries a step out, in the cluster or in its copy.
func (r *record) write(tx store.WriteTx, st *step, want service) {
	have := realService(tx, st.Name)
	if st.Action == project.Remove {
		remove(tx, have)
		return
	}
	if have != nil && restartsOf(have.Spec) > restartsOf(want.Spec) {
		// It was restarted while it waited for its turn. The planned count would replace its tasks even if nothing else does.
		want.Spec = withRestarts(want.Spec, restartsOf(have.Spec))
	}
	var back *api.UpdateStatus
	if r.Source == project.FromRollback {
		back = rollingBack(reason.StackRollback, "on request")
	}
	rec := put(tx, have, want, r.reviseInTurn(tx, have, want.Spec), back)
	rec.Author = r.Author
	rec.Note = revisionnote.DeployPrefix + r.ID
	if st.Action == project.Run && !have.Job() {
		rec.ForceUpdate = have.ForceUpdate + 1 // a new revision of the same spec: the failures of the paused one do not count
	}
	switch {
	case have == nil:
	case back != nil:
		lineage.NoteRollback(tx, have, rec, 0)
	default:
		lineage.NoteDeploy(tx, have, rec, st.Inherited)
	}
	r.writeUpdateRules(tx, want)
	if len(want.Nodes) > 0 {
		tx.Add(placement.Planned.Put(want.ID, want.Nodes))
	}
}

func remove(tx store.WriteTx, svc *store.Service) {
	tx.Add(expectService(svc))
	tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: svc.Id}})
}

// rollingBack is the status of a service that returns with its stack.
func rollingBack(code reason.Code, because string) *api.UpdateStatus {
	return &api.UpdateStatus{
		State: string(swarm.UpdateStateRollbackStarted), Started: time.Now().UnixNano(),
		Message: "stack rolled back " + because, Reason: reason.Reason{Code: code}.Encode(),
	}
}

// put adds the write of a service, and returns its record to be completed. With a status it is a rollback.
func put(tx store.WriteTx, have *store.Service, want service, revised revise.Revised, back *api.UpdateStatus) *api.ServiceRecord {
	rec := &api.ServiceRecord{
		Id: want.ID, ForceUpdate: want.Spec.TaskTemplate.ForceUpdate,
		RegistryAuth: []byte(cmp.Or(string(want.Auth), noAuth)), Avoid: want.Avoid,
	}
	if have != nil {
		tx.Add(expectService(have))
		rec.Id = have.Id
		if !have.Job() {
			rec.UpdateStatus = back
		}
	}
	takeOverPlaceholder(tx, revised.Spec(), rec)
	tx.Add(revised.Put(rec))
	return rec
}

// dropPlan lets placement choose freely again, and updates go by their specs.
func (r *record) dropPlan(tx store.WriteTx) {
	for _, svc := range revisions.Get(tx, r.ID).Value.Services {
		if svc.Rules.KeepsFallback || updatestate.Read(tx, svc.ID).KeepsFallback {
			tx.Add(updatestate.SetKeepsFallback(svc.ID, false))
		}
		if svc.Pace.LeftToSkein {
			tx.Add(updatestate.SetPace(svc.ID, updatestate.Pace{}))
		}
		if len(svc.Nodes) > 0 {
			tx.Add(placement.Planned.Delete(svc.ID))
		}
	}
}

// end gives the verdict. The first cause stays. The caller saves the record.
func (r *record) end(tx store.WriteTx, state project.State, cause *project.Cause) {
	if r.Cause != nil && cause != nil {
		r.Cause.Message += "; the rollback did not finish: " + cause.Message
	}
	r.State = state
	r.Cause = cmp.Or(r.Cause, cause)
	r.Ended = time.Now().UTC()
	if !r.Sending.IsZero() {
		if target := capture(tx, r.Stack); len(encode(target)) <= store.MaxDocumentBytes {
			tx.Add(revisions.Put(r.ID, target))
		}
	}
	if state != project.Failed {
		r.Policies = nil
	}
	r.DependedOn = nil
	r.dropPlan(tx)
	answers.Release(tx, revisions.Get(tx, r.ID).Value.serviceIDs())
	r.endForce(tx)
	r.settleTransit(tx)
	tx.Add(active.Delete(r.ID))
	r.notify(tx, stacks.Get(tx, r.Stack).Value.Notify)
}

// summary is the deploy without its details. Logs may hold anything, and are for those who ask.
func (r *record) summary() project.Deploy {
	d := r.Deploy
	d.Events = nil
	d.Warnings = nil
	d.RoutineNotices = nil
	d.Withheld = nil
	d.Cause = clone(d.Cause)
	if d.Cause != nil {
		d.Cause.Logs = nil
		d.Cause.EarlierError = ""
	}
	return d
}

func (r *record) notify(tx store.WriteTx, urls []string) {
	body := struct {
		Text string `json:"text"` // what chat services show
		project.Deploy
	}{"deploy " + r.ID + " by " + r.Author + ": " + string(r.State), r.summary()}
	body.Version = 0
	if r.Cause != nil {
		body.Text += ": " + r.Cause.Message
	}
	for _, u := range urls {
		tx.Add(webhook.Enqueue(webhook.Message{URL: u, Body: webhook.Body(u, body.Text, encode(body)), Time: time.Now(), Object: r.ID, Stack: r.Stack}))
	}
}
