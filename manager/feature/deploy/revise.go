package deploy

import (
	"context"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
)

// reviseServices returns the specs that the services of the request are to have, in their order.
func (p *planner) reviseServices(ctx context.Context, services []project.Service) ([]revise.Revised, error) {
	var wanted []revise.Wanted
	for i := range services {
		want := revise.Wanted{Spec: &services[i].Spec, DockerDefaults: p.intent.FollowsDocker(), Settings: revise.Settings{}}
		maps.Copy(want.Settings, p.settings.Services[want.Spec.Name])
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
		change := ledger.ChangeOf(tx, p.stack, revise.ByHand, revise.Planning)
		if !p.intent.EditsRunningSpecs() {
			change.Intent = p.rec.Intent()
			change.FormerPolicies = ledger.StrandedPolicies(tx, p.stack)
			p.rec.Policies = ledger.FoundPolicies(tx, p.stack)
		}
		change.Wanted = wanted
		change.Removed = slices.DeleteFunc(ledger.SortedKeys(p.before.Services), func(name string) bool { return !p.prunes(name) })
		result = revise.Revise(tx, change)
	})
	return result
}

func (p *planner) tell(warnings []revise.Warning) {
	for _, w := range warnings {
		// A service that was stopped or put into maintenance by hand does not serve what this deploy brings.
		isSetByHand := w.About == revise.Replicas || w.About == revise.Maintenance
		if isSetByHand {
			p.Event(w.Severity, "%s", w.Text)
		} else {
			p.Notice(w.Severity, "%s", w.Text)
		}
	}
}

// reviseAllSent revises the services of a docker stack deploy together, in the cluster and in its target. No single request could know
// whether a later one moves the protection of a volume or a route, or ends it.
func (p *pass) reviseAllSent(target ledger.Revision) {
	if len(p.Policies) == 0 && ledger.FormerRoutes(p.tx, p.Stack) == nil {
		return
	}
	p.SettleTransit(p.tx)
	change := ledger.ChangeOf(p.tx, p.Stack, revise.FromFile, revise.AllSent)
	change.FormerPolicies = p.Policies
	for _, svc := range change.InForce {
		if st := p.Step(svc.Name); st != nil && !st.Written.IsZero() && !ledger.RunsWhenWritten(svc.Spec) {
			change.Wanted = append(change.Wanted, revise.Wanted{Spec: svc.Spec, Mentions: st.Mentions})
		}
	}
	result := revise.Revise(p.tx, change)
	p.Warnings = append(p.Warnings, result.Texts()...)
	p.tx.Add(lineage.WriteLabels(p.tx, result.Services, "deploy "+p.ID)...)
	for _, revised := range result.Services {
		svc := target.Services[revised.Spec().Name]
		sent := svc.Spec
		svc.Spec = revised.Protect(sent)
		if ledger.InMaintenance(svc.Spec.Labels) && !ledger.InMaintenance(sent.Labels) { // A command has begun it since.
			svc.AskedLabels = ledger.WithoutMaintenance(svc.Spec.Labels)
		}
		target.Services[svc.Spec.Name] = svc
	}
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
