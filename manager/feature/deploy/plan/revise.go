package plan

import (
	"context"
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/revise"
	"skein/manager/store"
)

// reviseServices returns the specs that the services of the request are to have, in their order.
func (p *planner) reviseServices(ctx context.Context, services []project.Service) ([]revise.Revised, error) {
	var wanted []revise.Wanted
	for i := range services {
		want := revise.Wanted{Spec: &services[i].Spec, DockerDefaults: p.Intent.FollowsDocker(), Settings: revise.Settings{}}
		maps.Copy(want.Settings, p.Settings.Services[want.Spec.Name])
		wanted = append(wanted, want)
	}
	result := p.revise(wanted)
	// Whether a file changes a stopped service shows only when that has all that it keeps, and its stored form.
	for i, revised := range result.Services {
		have := p.service(revised.Spec().Name)
		if have == nil || !revise.ScaledToZero(revised.Spec()) {
			continue
		}
		states := p.states
		stored, err := p.check(ctx, revised.Spec(), services[i].RegistryAuth, have)
		if err != nil {
			return nil, about(ledger.KindService, have.Name, err)
		}
		p.states = states // planService checks it again.
		p.view(func(tx store.ReadTx) {
			isSame := ledger.SameApartFromSender(have.Spec, stored.Spec) || p.sameApartFromChoice(tx, services[i], have.Id, have.Spec, stored.Spec)
			wanted[i].Changed = !isSame
		})
	}
	if slices.ContainsFunc(wanted, func(want revise.Wanted) bool { return want.Changed }) {
		result = p.revise(wanted)
	}
	p.tell(result.Warnings)
	return result.Services, nil
}

func (p *planner) revise(wanted []revise.Wanted) (result revise.Result) {
	p.view(func(tx store.ReadTx) {
		change := ledger.ChangeOf(tx, p.Stack, revise.ByHand, revise.Planning)
		if !p.Intent.EditsRunningSpecs() {
			change.Intent = p.rec.Intent()
			change.FormerPolicies = ledger.StrandedPolicies(tx, p.Stack)
			p.rec.Policies = ledger.FoundPolicies(tx, p.Stack)
		}
		change.Wanted = wanted
		change.Removed = slices.DeleteFunc(ledger.SortedKeys(p.before.Services), func(name string) bool { return !p.prunes(name) })
		result = revise.Revise(tx, change)
	})
	return result
}

// recordFileReplicas notes in the target what the files say about replicas, since its specs may have numbers that were set by hand.
func (p *planner) recordFileReplicas(services []project.Service) {
	var earlier map[string]*uint64
	if p.Intent == project.IntentRollback {
		p.view(func(tx store.ReadTx) {
			earlier = ledger.FileReplicasAt(tx, p.Stack, p.ReturnsTo.Revision, ledger.SortedKeys(p.Earlier.Services))
		})
	}

	for _, want := range services {
		name := want.Spec.Name
		svc := p.target.Services[name]
		switch {
		case p.Intent.BringsFiles():
			svc.NamesReplicas = new(revise.NamesReplicas(&want.Spec))
			svc.FileReplicas = revise.ReplicasIn(&want.Spec)
		case p.Intent == project.IntentRollback:
			svc.NamesReplicas = p.Earlier.Services[name].NamesReplicas
			svc.FileReplicas = earlier[name]
		}
		p.target.Services[name] = svc
	}
}

func (p *planner) tell(warnings []revise.Warning) {
	for _, w := range warnings {
		// A service that was scaled or put into maintenance by hand does not run as its file says, which each deploy must tell.
		isSetByHand := w.About == revise.Replicas || w.About == revise.Maintenance
		if isSetByHand || w.About == revise.Credentials || w.About == revise.Logins {
			p.Event(w.Severity, "%s", w.Text)
		} else {
			p.Notice(w.Severity, "%s", w.Text)
		}
	}
}
