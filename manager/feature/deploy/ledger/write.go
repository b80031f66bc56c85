package ledger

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
	"skein/manager/store/dependson"
	"skein/manager/store/revisionnote"
	"skein/manager/store/updatestate"
	"skein/runtime/reason"
)

// NoAuth in a write removes a service's registry credentials; none at all would keep them.
const NoAuth = "{}"

var ActionVerbs = map[string]string{project.Create: "Creating", project.Update: "Updating", project.Run: "Running", project.Remove: "Removing"}

func (r *Record) LogStep(st *Step, serviceID string) {
	if st.Action == project.Update {
		r.LogRoutine("Updating service %s (id: %s)", st.Name, serviceID)
	} else {
		r.LogRoutine("%s service %s", ActionVerbs[st.Action], st.Name)
	}
}

func (r *Record) LogRoutine(format string, args ...any) {
	r.Log(format, args...)
	r.Events[len(r.Events)-1].Routine = true
}

// Write carries a step out, in the cluster or in its copy.
func (r *Record) Write(tx store.WriteTx, st *Step, want Service) {
	have := RealService(tx, st.Name)
	if st.Action == project.Remove {
		RemoveService(tx, have)
		return
	}
	if have != nil && RestartsOf(have.Spec) > RestartsOf(want.Spec) {
		// It was restarted while it waited for its turn. The planned count would replace its tasks even if nothing else does.
		want.Spec = withRestarts(want.Spec, RestartsOf(have.Spec))
	}
	var back *api.UpdateStatus
	if r.Source == project.FromRollback {
		back = RollingBack(reason.StackRollback, "on request")
	}
	rec := PutService(tx, have, want, r.ReviseInTurn(tx, have, want.Spec), back)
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

func RemoveService(tx store.WriteTx, svc *store.Service) {
	tx.Add(ExpectService(svc))
	tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: svc.Id}})
}

// RollingBack is the status of a service that returns with its stack.
func RollingBack(code reason.Code, because string) *api.UpdateStatus {
	return &api.UpdateStatus{
		State: string(swarm.UpdateStateRollbackStarted), Started: time.Now().UnixNano(),
		Message: "stack rolled back " + because, Reason: reason.Reason{Code: code}.Encode(),
	}
}

// PutService adds the write of a service, and returns its record to be completed. With a status it is a rollback.
func PutService(tx store.WriteTx, have *store.Service, want Service, revised revise.Revised, back *api.UpdateStatus) *api.ServiceRecord {
	rec := &api.ServiceRecord{
		Id: want.ID, ForceUpdate: want.Spec.TaskTemplate.ForceUpdate,
		RegistryAuth: []byte(cmp.Or(string(want.Auth), NoAuth)), Avoid: want.Avoid,
	}
	if have != nil {
		tx.Add(ExpectService(have))
		rec.Id = have.Id
		if !have.Job() {
			rec.UpdateStatus = back
		}
	}
	takeOverPlaceholder(tx, revised.Spec(), rec)
	tx.Add(revised.Put(rec))
	return rec
}

// DropPlan lets placement choose freely again, and updates go by their specs.
func (r *Record) DropPlan(tx store.WriteTx) {
	beside := answers.Rollouts.Get(tx, r.Stack).Value
	for _, svc := range Revisions.Get(tx, r.ID).Value.Services {
		keepsFallback := svc.Rules.KeepsFallback || updatestate.Read(tx, svc.ID).KeepsFallback
		if keepsFallback && !beside.Owns(tx.Service(svc.ID)) {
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

// targetServices returns their ids. While docker stack deploy is sending, it has no target yet.
func (r *Record) targetServices(tx store.ReadTx) []string {
	if r.Sending.IsZero() {
		return Revisions.Get(tx, r.ID).Value.ServiceIDs()
	}
	return Capture(tx, r.Stack).ServiceIDs()
}

// End gives the verdict. The first cause stays. The caller saves the record.
func (r *Record) End(tx store.WriteTx, state project.State, cause *project.Cause) {
	if r.Cause != nil && cause != nil {
		r.Cause.Message += "; the rollback did not finish: " + cause.Message
	}
	r.State = state
	r.Cause = cmp.Or(r.Cause, cause)
	r.Ended = time.Now().UTC()
	if !r.Sending.IsZero() {
		if target := Capture(tx, r.Stack); len(Encode(target)) <= store.MaxDocumentBytes {
			tx.Add(Revisions.Put(r.ID, target))
		}
	}
	if state != project.Failed {
		r.Policies = nil
	}
	r.DependedOn = nil
	r.DropPlan(tx)
	answers.Release(tx, answers.OutsideRollout(tx, r.Stack, r.targetServices(tx)))
	r.EndForce(tx)
	r.SettleTransit(tx)
	tx.Add(Active.Delete(r.ID))
	r.Notify(tx, Stacks.Get(tx, r.Stack).Value.Notify)
}

// Summary is the deploy without its details. Logs may hold anything, and are for those who ask.
func (r *Record) Summary() project.Deploy {
	d := r.Deploy
	d.Events = nil
	d.Warnings = nil
	d.RoutineNotices = nil
	d.Withheld = nil
	d.Cause = Clone(d.Cause)
	if d.Cause != nil {
		d.Cause.Logs = nil
		d.Cause.EarlierError = ""
	}
	return d
}

func (r *Record) Notify(tx store.WriteTx, urls []string) {
	body := struct {
		Text string `json:"text"` // what chat services show
		project.Deploy
	}{"deploy " + r.ID + " by " + r.Author + ": " + string(r.State), r.Summary()}
	body.Version = 0
	if r.Cause != nil {
		body.Text += ": " + r.Cause.Message
	}
	for _, u := range urls {
		tx.Add(webhook.Enqueue(webhook.Message{URL: u, Body: webhook.Body(u, body.Text, Encode(body)), Time: time.Now(), Object: r.ID, Stack: r.Stack}))
	}
}

func PutDependsOn(tx store.WriteTx, stack string, graph dependson.Graph) {
	if len(graph) == 0 {
		tx.Add(dependson.Stacks.Delete(stack))
	} else {
		tx.Add(dependson.Stacks.Put(stack, graph))
	}
}

// MaxAttempts bounds the rounds of a deploy or a removal that decides anew after each refusal.
const MaxAttempts = 20
