package plan

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/control/check"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// planServices makes the target revision, and a step for each service.
func (p *planner) planServices(ctx context.Context) error {
	p.view(func(tx store.ReadTx) { p.target = ledger.Capture(tx, p.Stack) })
	p.relabelled = map[string]ledger.Service{}
	services := slices.Clone(p.groupVolumes())
	for i := range services {
		if err := p.prepareService(&services[i]); err != nil {
			return about(ledger.KindService, services[i].Spec.Name, err)
		}
	}
	revised, err := p.reviseServices(ctx, services)
	if err != nil {
		return err
	}
	for i, want := range services {
		if err := p.planService(ctx, want, revised[i]); err != nil {
			return about(ledger.KindService, want.Spec.Name, err)
		}
	}
	for _, name := range ledger.SortedKeys(p.before.Services) {
		if p.rec.Step(name) == nil && p.prunes(name) {
			p.rec.Include(name).Action = project.Remove
			delete(p.target.Services, name)
		}
	}
	p.view(p.leaveBackgroundJobs)
	changes := len(p.plan.Changes) > 0 || slices.ContainsFunc(p.rec.Steps, func(st *ledger.Step) bool { return st.Action != "" })
	for _, st := range p.rec.Steps {
		st.Base = ledger.Digest(p.before.Services[st.Name].Spec)
		st.BaseRestarts = ledger.RestartsOf(p.before.Services[st.Name].Spec)
		if changes && st.Action == "" && ledger.HookOf(p.target.Services[st.Name].Spec) != "" {
			st.Action = project.Run
		}
		if asSent, ok := p.relabelled[st.Name]; ok && st.Action == project.Run {
			p.target.Services[st.Name] = asSent
		}
	}
	p.recordFileReplicas(services)
	p.view(func(tx store.ReadTx) { // without the networks that no service is on any more
		clear(p.target.Networks)
		for _, svc := range p.target.Services {
			p.target.Add(tx, svc)
		}
	})
	return nil
}

// prunes reports whether a service that the request does not have is removed. A rollback leaves the jobs of its revision as they are.
func (p *planner) prunes(name string) bool {
	return p.Prune && (p.Intent != project.IntentRollback || p.Earlier.Services[name].Spec == nil)
}

// service returns one of the cluster, nil if there is none.
func (p *planner) service(name string) (svc *store.Service) {
	p.view(func(tx store.ReadTx) { svc = tx.ServiceByName(name) })
	return svc
}

// prepareService gives a service its step, and a complete copy of its spec.
func (p *planner) prepareService(want *project.Service) error {
	want.Spec = ledger.Clone(want.Spec)
	spec, name := &want.Spec, want.Spec.Name
	have := p.service(name)
	if have != nil && p.before.Services[name].Spec == nil {
		return errkind.Conflict("service %s already exists, and is not part of stack %s: choose another name", name, p.Stack)
	}
	st := p.rec.Include(name)
	if u := spec.UpdateConfig; u != nil && p.Intent != project.IntentRollback {
		st.FailureAction = string(u.FailureAction)
	}
	if p.Intent.EditsRunningSpecs() {
		return nil
	}
	p.decidePrivatePorts(spec)
	return p.complete(spec, have)
}

func (p *planner) planService(ctx context.Context, want project.Service, revised revise.Revised) error {
	name := want.Spec.Name
	have, st := p.service(name), p.rec.Step(name)
	svc, err := p.check(ctx, p.withChosenOrder(want, revised.Spec()), want.RegistryAuth, have)
	if err != nil {
		return err
	}
	svc.DependsOn, svc.AskedLabels = want.DependsOn, revised.AskedLabels
	p.view(func(tx store.ReadTx) {
		svc.NamesStopFirst = p.namesStopFirst(want)
		svc.Rules = p.planUpdateRules(tx, want, svc.Spec)
		if have == nil {
			svc.ID = p.newServiceID(tx, svc.Spec)
			st.Action = project.Create
			p.target.Add(tx, svc)
			return
		}
		if want.Batches {
			svc.Pace = paceOf(tx, have, svc.Spec)
		}
		p.target.Add(tx, svc)
		if st.Action = p.action(tx, have, svc, want); st.Action != project.Update {
			svc.Spec = have.Spec
		} else {
			p.markKeptPorts(svc.Spec)
		}
		p.target.Add(tx, svc)
	})
	return nil
}

// action says what is to be done with a service that exists, and notes its changed fields.
func (p *planner) action(tx store.ReadTx, have *store.Service, want ledger.Service, sent project.Service) string {
	before := p.before.ByNames(have.Name)
	after := p.target.ByNames(have.Name)
	changed := ledger.AsFields(ledger.SpecChanges(before, after, nil))

	// "service update" may name the deployer's label on purpose.
	onlySenderDiffers := changed != nil && !p.Intent.EditsRunningSpecs() && ledger.SameApartFromSender(before, after)
	onlyChoiceDiffers := changed != nil && p.sameApartFromChoice(tx, sent, have.Id, before, after)
	if (onlySenderDiffers || onlyChoiceDiffers) && !deployerLabelMayBlock(tx, have) {
		changed = nil
		p.relabelled[have.Name] = want
	}

	if !bytes.Equal(want.Auth, have.RegistryAuth(have.Revision)) {
		changed = append(changed, project.Field{Path: ledger.FieldRegistryAuth, New: "(changed)"})
	}
	if p.fields[have.Name] = changed; changed != nil {
		return project.Update
	}
	job := ledger.RunsWhenWritten(have.Spec)
	if job && p.Intent.FollowsDocker() && ledger.HookOf(have.Spec) == "" {
		return project.Run
	}
	if (job || servicestatus.IsPaused(have) && !p.Intent.EditsRunningSpecs()) && servicestatus.Read(tx, have, time.Time{}, time.Now()).Failure != nil {
		return project.Run // its cause may be gone, as with an image that was pushed since
	}
	return ""
}

// complete fills in what a project leaves to the managers.
func (p *planner) complete(spec *swarm.ServiceSpec, have *store.Service) (err error) {
	task := &spec.TaskTemplate
	if have != nil {
		task.ForceUpdate = have.Spec.TaskTemplate.ForceUpdate
	}
	if ledger.HookOf(spec) != "" {
		asHook(spec)
	}
	p.view(func(tx store.ReadTx) { yieldToProduction(tx, spec, have) })

	p.letEnd(spec, have)
	awaitsEnd := func(s project.Service) bool { return s.DependsOn[spec.Name] == project.Completed }
	if slices.ContainsFunc(p.Services, awaitsEnd) {
		// By default it would be restarted for ever.
		task.RestartPolicy = cmp.Or(task.RestartPolicy, &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionOnFailure})
		ignoreImageCheck(spec, have)
	} else {
		p.noteChosenRestart(spec)
	}

	if have == nil && p.Intent != project.IntentRollback {
		markForStableHostnames(spec)
	}
	ledger.EachData(spec, func(kind, name string, id *string) {
		if *id = cmp.Or(*id, p.findData(kind, name).GetId()); *id == "" {
			err = errkind.NotFound("%s not found: %.100s: create it first", kind, name)
		}
	})
	return err
}

func asHook(spec *swarm.ServiceSpec) {
	if spec.Mode.Global != nil {
		spec.Mode = swarm.ServiceMode{GlobalJob: &swarm.GlobalJob{}}
	} else if spec.Mode.GlobalJob == nil && spec.Mode.ReplicatedJob == nil {
		spec.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
	}
	spec.UpdateConfig, spec.RollbackConfig = nil, nil // a hook often extends the service that it prepares for
	if r := spec.TaskTemplate.RestartPolicy; r == nil || r.MaxAttempts == nil || *r.MaxAttempts == 0 {
		spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
	}
}

// check returns the service as package control would store it.
func (p *planner) check(ctx context.Context, spec *swarm.ServiceSpec, auth string, have *store.Service) (svc ledger.Service, _ error) {
	if p.Intent == project.IntentRollback {
		ctx = check.Restoring(ctx)
	}

	verified := api.CheckedImages(p.Verified)
	var reply interface{ GetWarnings() []string }
	var err error
	if have == nil {
		reply, err = p.control.CreateService(ctx, &api.CreateRequest{SpecJson: ledger.Encode(spec), RegistryAuth: auth, CheckedImage: verified})
	} else {
		svc.Auth = have.RegistryAuth(have.Revision)
		reply, err = p.control.UpdateService(ctx, &api.UpdateRequest{
			Ref: have.Id, Version: have.Meta.GetVersion(), SpecJson: ledger.Encode(spec), RegistryAuth: auth, CheckedImage: verified,
		})
	}
	if err != nil {
		return svc, err
	}
	p.view(func(tx store.ReadTx) { p.warn(p.setOriginAside(tx, spec, reply.GetWarnings())...) })
	rec := p.writes.changes[slices.IndexFunc(p.writes.changes, func(c *api.Change) bool { return c.GetPutService() != nil })].GetPutService()
	if svc.ID, svc.Avoid = rec.Id, rec.Avoid; string(rec.RegistryAuth) == ledger.NoAuth {
		svc.Auth = nil
	} else if rec.RegistryAuth != nil {
		svc.Auth = rec.RegistryAuth
	}
	err = json.Unmarshal(rec.SpecJson, &svc.Spec)
	return svc, err
}

// deployerLabelMayBlock reports whether a service has the label, and a task that its node did not start. The fix for a refused volume is to
// deploy the same file as an admin or with a grant, so that deploy must remove the label.
func deployerLabelMayBlock(tx store.ReadTx, svc *store.Service) bool {
	if ledger.SameSpec(svc.Spec, ledger.WithoutDeployerLabel(svc.Spec)) {
		return false
	}

	upToDate := lineage.UpToDate(tx, svc)
	return slices.ContainsFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool {
		neverStarted := t.State == api.TaskRejected || t.State == api.TaskFailed && t.Started == 0
		return neverStarted && upToDate(t)
	})
}
