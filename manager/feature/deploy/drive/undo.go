package drive

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/specdefault"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/decision"
	"skein/manager/store/revisionnote"
	"skein/manager/store/versions"
	"skein/runtime/reason"
)

const NoGoodRevision = "the stack has no good revision yet"

// fail begins the rollback of the stack, or ends the deploy and says why there is none.
func (p *pass) fail(f failure) {
	ExplainEnd(f.cause, p.service(f.cause.Service))
	p.Stands = f.stands
	if f.asBefore != "" {
		p.keepChanges(f)
	}
	fallback := ledger.Fallbacks.Get(p.tx, p.Stack).Value
	whyNoRollback := cmp.Or(f.whyNoRollback, p.noRollback(fallback, f.cause))
	if whyNoRollback == "" {
		if err := p.returnData(fallback); err != nil {
			// Either all secrets and configs return or none does, so the writes so far are dropped.
			p.tx.Changes = nil
			whyNoRollback = err.Error()
		}
	}
	if whyNoRollback != "" {
		p.Log("Not rolling back: %s", whyNoRollback)
		for _, st := range p.Steps {
			p.stopHook(st)
		}
		p.End(p.tx, project.Failed, f.cause)
		return
	}
	p.State = project.RollingBack
	p.Cause = f.cause
	p.Progress = p.now
	p.Log("Rolling back: %s", f.cause.Message)
	p.DropPlan(p.tx)
	p.undoSteps(p.letDatabasesFinish(), fallback)
	p.undoPlaceholders()
	p.returnDependsOn()
	p.returnVariables()
	if p.Cancelled == "" {
		p.tx.Add(decision.Record(api.Decision{Time: p.now, Action: "rollback", Object: p.ID, Stack: p.Stack, Reason: f.cause.Message}))
	}
	// The cancellation has done its work. If it stayed, watchRollback would take it for a second one, which ends the rollback.
	p.Cancelled = ""
	p.wakeAt(p.now)
}

// noRollback says why the stack cannot be rolled back, whatever has failed. It is empty if it can.
func (p *pass) noRollback(fallback ledger.Revision, cause *project.Cause) string {
	switch {
	case p.Options.NoRollback:
		return "it was turned off for this deploy"
	case len(fallback.Services) == 0:
		return NoGoodRevision
	case p.Cancelled == "" && decision.Frozen(p.tx, p.service(cause.Service)):
		// A freeze stops what Skein does by itself. A cancellation is a person's order.
		return "the cluster or the service is frozen"
	}
	return ""
}

// stopHook removes a hook that has not ended: it must not run when its deploy is over. It reports whether it did.
func (p *pass) stopHook(st *ledger.Step) bool {
	svc := p.service(st.Name)
	isHook := svc != nil && ledger.HookOf(svc.Spec) != ""
	startedByDeploy := st.State == project.Running && st.Action != ""
	if !isHook || !startedByDeploy {
		return false
	}
	ledger.RemoveService(p.tx, svc)
	p.Log("Removing service %s", st.Name)
	st.State = project.Failed
	return true
}

// returnData takes back the versions of secrets and configs that the deploy made current.
func (p *pass) returnData(fallback ledger.Revision) error {
	accepted := ledger.AcceptedLogins(p.tx, p.Stack)
	for _, id := range ledger.SortedKeys(fallback.Data) {
		before := fallback.Data[id].Version
		deployed := p.target.Data[id].Version
		if before == deployed || ledger.Protected(p.Options, id) {
			continue
		}
		// If somebody has rotated a secret during the deploy, its earlier content may have leaked and must not come back.
		untouchedSince := p.tx.Dependency(id) != nil && versions.Current(p.tx, id) == deployed
		if !untouchedSince || accepted.KeepsVersion(id, before) {
			continue
		}
		if err := versions.Return(p.tx, id, before); err != nil {
			return err
		}
	}
	return nil
}

// undoSteps returns the services that some steps have changed to what they were.
func (p *pass) undoSteps(steps []*ledger.Step, fallback ledger.Revision) {
	data := ledger.Capture(p.tx, p.Stack).Settings().Undo(fallback.Settings(), p.target.Settings()).Data
	var ways []*wayBack
	returning := map[string]*swarm.ServiceSpec{} // nil: the service is removed
	for _, st := range slices.Backward(steps) {  // ports are handed back as they were handed over
		if p.stopHook(st) {
			returning[st.Name] = nil
			continue
		}
		wasWritten := st.Action != "" && !st.Written.IsZero()
		if !wasWritten && !st.Inherited {
			continue
		}

		if way := p.returnOf(st, fallback.Services[st.Name], data); way != nil {
			ways = append(ways, way)
		}
	}

	p.handDataBack(ways)
	for _, way := range ways {
		if !way.isEditedByOthers {
			returning[way.step.Name] = way.spec
		}
	}

	revised := p.reviseUndone(returning)
	for _, way := range ways {
		name := way.step.Name
		if way.isEditedByOthers {
			p.Log("Leaving service %s: somebody else has changed it", name)
			p.Cause.Message += ". Service " + name + " was not rolled back, because somebody else has changed it"
		} else {
			p.undo(*way, fallback.Services[name], revised[name])
		}
	}
}

// handDataBack has an edited service go back all the same if it holds the data of one that goes back, as after a rename.
// To leave both would give the data two writers, and to leave the rename would keep the rolled-back app from its database.
func (p *pass) handDataBack(ways []*wayBack) {
	specNow := func(way *wayBack) *swarm.ServiceSpec {
		if svc := p.service(way.step.Name); svc != nil {
			return svc.Spec
		}
		return nil
	}

	// A service that must go back can need the data of a further one, so it joins the queue.
	queue := slices.DeleteFunc(slices.Clone(ways), func(way *wayBack) bool { return way.isEditedByOthers })
	for ; len(queue) > 0; queue = queue[1:] {
		taker := queue[0]

		for _, holder := range ways {
			if !holder.isEditedByOthers || !ledger.TakesOverData(specNow(taker), taker.spec, specNow(holder), holder.spec) {
				continue
			}

			holder.isEditedByOthers = false
			queue = append(queue, holder)
			p.Cause.Message += ". Somebody else's edit of service " + holder.step.Name + " was undone, because " + taker.step.Name + " needs its data back"
		}
	}
}

// wayBack is what the rollback does with one service.
type wayBack struct {
	step             *ledger.Step
	isEditedByOthers bool               // so the service stays as it is
	spec             *swarm.ServiceSpec // nil: the service is removed
	keepsEdits       bool               // spec has somebody's edits outside the task template
}

// returnOf returns the way back of a service. It is nil for a job, and for a service that is gone and is to stay so.
func (p *pass) returnOf(st *ledger.Step, was ledger.Service, data revise.Settings) *wayBack {
	have, wrote := p.service(st.Name), p.target.Services[st.Name].Spec
	staysGone := have == nil && (was.Spec == nil || wrote != nil)
	if staysGone || was.Spec != nil && ledger.RunsWhenWritten(was.Spec) {
		return nil
	}

	if was.Spec != nil {
		was.Spec = p.undoneSpec(have, was.Spec, wrote, data)
	}
	way := &wayBack{step: st, spec: was.Spec}
	if have == nil {
		return way
	}

	left := p.specAsLeft(st, have)
	facts := factsOf(st)
	facts.fate = FateOf(p.tx, st, have, left, p.status[st.Name])
	if !judgeFacts(facts).goesBack {
		// Whoever has rolled the service back by hand has only been quicker.
		way.isEditedByOthers = was.Spec == nil || !p.hasReturned(have, was)
		return way
	}

	if was.Spec != nil {
		edits, _ := editsSince(p.tx, have, left)
		for _, e := range edits {
			way.spec = e.repeatOn(way.spec)
		}
		way.keepsEdits = !lineage.SameVersion(way.spec, was.Spec)
	}
	return way
}

// hasReturned reports whether a service has rolled back by itself, apart from the policies of its volumes and the gates and
// maintenance of its routes.
func (p *pass) hasReturned(have *store.Service, was ledger.Service) bool {
	gates := protection.RollBackGates(protection.Change{Before: []*swarm.ServiceSpec{have.Spec}, After: []*swarm.ServiceSpec{was.Spec}})
	plain := func(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
		return ledger.SpecWithoutMaintenance(*revise.WithoutKeptLabels(spec))
	}
	isAsBefore := ledger.SameApartFromSender(plain(have.Spec), plain(gates.ApplyTo(was.Spec)))
	return isAsBefore && (p.status[have.Name].Returned != nil || slices.Equal(have.RegistryAuth(have.Revision), was.Auth))
}

// undo writes what one service was.
func (p *pass) undo(way wayBack, was ledger.Service, revised revise.Revised) {
	st := way.step
	have := p.service(st.Name)

	var returnsTo uint64 // 0: the lineage finds the revision by its spec
	if way.keepsEdits {
		returnsTo = newestRevisionLike(p.tx, have, was.Spec)
		p.Log("Keeping somebody else's edit of service %s: see \"skein service history %[1]s\"", st.Name)
	}

	was.Spec = revised.Spec()
	switch {
	case was.Spec == nil:
		ledger.RemoveService(p.tx, have)
		p.Log("Removing service %s", st.Name)
	case have != nil && p.hasReturned(have, was) && maps.Equal(have.Spec.Labels, was.Spec.Labels):
		// Nothing is left to write.
	default:
		was.ID = api.NewID() // if it is made again: tasks with the old one may still be stopping
		rec := ledger.PutService(p.tx, have, was, revised, ledger.RollingBack(reason.DeployFailed, "due to failure of deploy "+p.ID+": "+p.Cause.Message))
		rec.Author = lineage.AuthorSkein
		rec.Note = revisionnote.DeployRollbackPrefix + p.ID
		rec.ForgetPrevious = true
		if have != nil {
			lineage.NoteRollback(p.tx, have, rec, returnsTo)
		}
		p.LogRoutine("Rolling back service %s", st.Name)
	}
	st.State = project.RollingBack
	st.Written = p.now
	st.Most = 0
}

// newestRevisionLike returns the number of the newest revision of a service that has the version of a spec; 0 if none is kept.
func newestRevisionLike(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) (number uint64) {
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if lineage.SameVersion(lineage.DecodeSpec(r.SpecJson), spec) {
			number = r.Number
		}
		return number == 0
	})
	return number
}

// watchRollback ends the deploy when the services are back. A rollback is never rolled back.
func (p *pass) watchRollback() {
	var cause *project.Cause
	for _, st := range p.Steps {
		if st.State != project.RollingBack {
			continue
		}
		svc := p.service(st.Name)
		if svc == nil {
			st.State = project.RolledBack
			st.Ready, st.Wanted = 0, 0
			st.Detail = ""
			continue
		}
		const needsProof = false // The version that a rollback returns to has run before.
		status := p.observe(st, svc, st.Written, needsProof)
		switch {
		case status.Done || status.OnlyUnhealthy:
			// A rollback cannot cure what the old tasks depend on, and to wait for that would keep out the deploy that does.
			st.State = project.RolledBack
		case status.Failure != nil && st.WasFailing():
			// It is as the deploy found it.
			st.State = project.RolledBack
		case status.Failure != nil:
			st.State = project.Failed
			cause = status.Failure
		}
	}
	p.watchDatabases()
	finishing := p.finishingDatabases()
	isOver := !p.hasStep(project.RollingBack) && len(finishing) == 0

	switch late := p.overdue(); {
	case cause != nil:
		p.End(p.tx, project.Failed, cause)
	case isOver && p.leavesItsCause():
		p.End(p.tx, project.Failed, nil)
	case isOver:
		p.admitFailingRoutes()
		p.End(p.tx, project.RolledBack, nil)
	case p.Cancelled != "":
		p.End(p.tx, project.Failed, &project.Cause{Message: "cancelled by " + p.Cancelled})
	case late != nil && len(finishing) > 0:
		p.sendBack(finishing)
	case late != nil:
		p.End(p.tx, project.Failed, late.cause)
	}
}

// undoneSpec is the spec that a service returns to when the deploy fails. have is nil if the deploy has removed the service. data has the
// versions of the stack's secrets and configs after the rollback, which the view of this pass does not show yet.
func (p *pass) undoneSpec(have *store.Service, was, wrote *swarm.ServiceSpec, data revise.Settings) *swarm.ServiceSpec {
	settings := maps.Clone(data)
	if have != nil {
		own := lineage.WorkingSettings(p.tx, have)
		// A start from zero has no rolling update that could prove its version, so that may be what has failed, and not a rotation.
		// To keep the rotation stops nothing here, and the former content may have leaked.
		if specdefault.Replicas(was) == 0 {
			own = own.WithRotations(p.tx, revise.SettingsOf(have.Spec))
		}
		maps.Copy(settings, own.Undo(revise.SettingsOf(was), revise.SettingsOf(wrote)))
	}
	return revise.Earlier(p.tx, was, settings)
}

// reviseUndone returns what the rollback of a failed deploy writes, by the name of the service. returning has the specs that services
// return to, and nil for those that are removed.
func (p *pass) reviseUndone(returning map[string]*swarm.ServiceSpec) map[string]revise.Revised {
	change := ledger.ChangeOf(p.tx, p.Stack, revise.BackToGood, revise.AtOnce)
	change.Automatic = true
	for _, name := range ledger.SortedKeys(returning) {
		want := revise.Wanted{Spec: returning[name]}
		if want.Spec == nil {
			change.Removed = append(change.Removed, name)
			continue
		}
		if p.Step(name).Inherited { // The others return to what this deploy has found.
			want.StackRevision = new(lastBaseline(p.tx, p.Stack))
		}
		change.Wanted = append(change.Wanted, want)
	}
	result := revise.Revise(p.tx, change)
	for _, text := range result.Texts() {
		p.Log("Warning: %s", text)
	}
	p.tx.Add(lineage.WriteLabels(p.tx, result.Heirs, "the rollback of deploy "+p.ID)...)
	byName := map[string]revise.Revised{}
	for _, revised := range result.Services {
		byName[revised.Spec().Name] = revised
	}
	return byName
}

func lastBaseline(tx store.ReadTx, stack string) uint64 {
	for _, rec := range ledger.History(tx, stack) {
		if rec.IsBaseline() {
			return rec.Revision
		}
	}
	return 0
}

// returnVariables takes back the change that a failed deploy was to roll out. Otherwise each later deploy would fail of it too.
// A login that its database has accepted goes the other way: it stays, and reaches the services that the deploy has not.
func (p *pass) returnVariables() {
	accepted := ledger.AcceptedLogins(p.tx, p.Stack)
	p.spreadLogins(accepted)

	doc := appvars.Stacks.Get(p.tx, p.Stack)
	stored := doc.Value
	if stored.UndoOf != p.ID {
		return
	}
	stored.Own = appvars.Set{Version: stored.Own.Version + 1, Variables: p.undoneVariables(stored, accepted), Scopes: stored.Undo.Scopes}
	stored.Undo, stored.UndoOf = appvars.Set{}, ""
	p.tx.Add(appvars.Stacks.Expect(p.Stack, doc.Version), appvars.Stacks.Put(p.Stack, stored))
	if !maps.Equal(stored.Own.Values(), doc.Value.Own.Values()) {
		p.Log("Returning the variables to their earlier values")
	}
}
