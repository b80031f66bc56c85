package deploy

import (
	"iter"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/control"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file carries the backup and standby policies of volumes through the deploys and rollbacks of a stack. Package protection has the
// rules. It only ever sees one stack, so a preview gets nothing from production. Policies come from services that the deploy replaces
// or removes, and agent/api/access has checked the user's grants for those.

// keepProtection returns the services of a project or of an earlier revision with the policies that they are to have.
func (p *planner) keepProtection(services []project.Service) []project.Service {
	if p.single {
		return services // A label that "service update" removes is meant to go.
	}
	var change protection.Change
	written := map[string]bool{}
	for i := range services {
		change.After = append(change.After, &services[i].Spec)
		written[services[i].Spec.Name] = true
	}
	for name, svc := range p.before.Services {
		change.Before = append(change.Before, svc.Spec)
		if !written[name] && !p.prunes(name) {
			change.Untouched = append(change.Untouched, svc.Spec)
		}
	}
	var decision protection.Decision
	p.view(func(tx store.ReadTx) {
		p.rec.Policies = foundPolicies(tx, p.stack)
		stranded := strandedPolicies(tx, p.stack)
		for _, name := range keys(stranded) {
			change.Before = append(change.Before, protection.Orphaned(name, stranded[name], nil))
		}
		change.FormerRoutes = formerRoutes(tx, p.stack)
		if p.earlier != nil {
			decision = protection.RollBack(change, specHistory(tx, p.stack))
		} else if keepsUnmentionedPolicies(tx) {
			decision = protection.Deploy(change)
		} else {
			decision = protection.DeployGates(change)
		}
	})
	for _, text := range decision.Opened {
		p.notice(project.Exposes, "%s", text)
	}
	p.warn(decision.Warnings()...)
	services = slices.Clone(services)
	for i := range services {
		services[i].Spec = *decision.ApplyTo(&services[i].Spec)
	}
	return services
}

// keepsUnmentionedPolicies is false while a file has no other way to end a policy than to leave it out.
func keepsUnmentionedPolicies(tx store.ReadTx) bool {
	return tx.Cluster().GetFeatureLevel() >= api.LevelRollouts
}

// specHistory yields the specs that the services of a stack have had: first those of the services that exist, which include changes by
// hand, and then those of the stack's revisions, the newest first.
func specHistory(tx store.ReadTx, stack string) iter.Seq[*swarm.ServiceSpec] {
	return func(yield func(*swarm.ServiceSpec) bool) {
		for spec := range orchestrator.SpecHistory(tx, servicesOf(tx, stack)) {
			if !yield(spec) {
				return
			}
		}
		for _, rec := range history(tx, stack) {
			services := revisions.Get(tx, rec.ID).Value.Services
			for _, name := range keys(services) {
				if !yield(services[name].Spec) {
					return
				}
			}
		}
	}
}

func servicesOf(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(slices.Clone(tx.Services()), func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] != stack })
}

// policyLabels returns the labels that hold or end policies, by the name of the service.
func policyLabels(r revision) map[string]map[string]string {
	byService := map[string]map[string]string{}
	for name, svc := range r.Services {
		if labels := protection.Labels(svc.Spec); len(labels) > 0 {
			byService[name] = labels
		}
	}
	return byService
}

// foundPolicies returns the value of record.Policies for the next deploy.
func foundPolicies(tx store.ReadTx, stack string) map[string]map[string]string {
	if !keepsUnmentionedPolicies(tx) {
		return nil
	}
	found := policyLabels(capture(tx, stack))
	maps.Copy(found, strandedPolicies(tx, stack))
	return found
}

// strandedPolicies returns the labels of services that the last deploy has removed before it was cut short. It may not have got to
// create the services that take their volumes over.
func strandedPolicies(tx store.ReadTx, stack string) map[string]map[string]string {
	last := loadLatest(tx, stack)
	if last == nil {
		return nil
	}
	stranded := map[string]map[string]string{}
	for name, labels := range last.Policies {
		st := last.step(name)
		removed := st != nil && st.Action == project.Remove && tx.ServiceByName(name) == nil
		handedOver := slices.ContainsFunc(servicesOf(tx, stack), func(svc *store.Service) bool {
			return len(protection.Orphaned(name, labels, svc.Spec).Labels) == 0
		})
		if removed && !handedOver {
			stranded[name] = labels
		}
	}
	return stranded
}

// protectAfterSending does for docker stack deploy what keepProtection does in a plan. Package control has kept each policy on its
// service meanwhile, but could not know whether a later request moves it, ends it, or creates the service that should take it over.
func (p *pass) protectAfterSending() protection.Decision {
	transit := control.RoutesInTransit.Get(p.tx, p.Stack).Value
	if len(p.Policies) == 0 && transit.Found == nil {
		return protection.Decision{}
	}
	p.settleTransit(p.tx)
	change := protection.Change{FormerRoutes: transit.Found}
	for name, labels := range p.Policies {
		var now *swarm.ServiceSpec
		if svc := p.service(name); svc != nil {
			now = svc.Spec
		}
		change.Before = append(change.Before, protection.Orphaned(name, labels, now))
	}
	var written []*store.Service
	for _, svc := range servicesOf(p.tx, p.Stack) {
		change.Before = append(change.Before, svc.Spec)
		st := p.step(svc.Name)
		if st != nil && !st.Written.IsZero() && !runsWhenWritten(svc.Spec) {
			change.After = append(change.After, protection.AsSent(withRoutesAsSent(transit, svc.Spec), st.Mentions))
			written = append(written, svc)
		} else {
			change.Untouched = append(change.Untouched, svc.Spec)
		}
	}
	decision := protection.Deploy(change)
	p.Warnings = append(p.Warnings, decision.Warnings()...)
	p.writePolicies(decision, written, "deploy "+p.ID)
	return decision
}

// protectAfterUndo decides on the policies for the rollback of a failed deploy. returning has the specs that services return to, and nil
// for those that are removed.
func (p *pass) protectAfterUndo(returning map[string]*swarm.ServiceSpec) protection.Decision {
	change := protection.Change{FormerRoutes: formerRoutes(p.tx, p.Stack)}
	var staying []*store.Service
	for _, spec := range returning {
		if spec != nil {
			change.After = append(change.After, spec)
		}
	}
	for _, svc := range servicesOf(p.tx, p.Stack) {
		change.Before = append(change.Before, svc.Spec)
		if _, returns := returning[svc.Name]; returns {
			continue
		}
		if runsWhenWritten(svc.Spec) {
			change.Untouched = append(change.Untouched, svc.Spec)
		} else {
			change.After = append(change.After, svc.Spec)
			staying = append(staying, svc)
		}
	}
	decision := protection.RollBack(change, specHistory(p.tx, p.Stack))
	for _, warning := range decision.Warnings() {
		p.log("Warning: %s", warning)
	}
	p.writePolicies(decision, staying, "the rollback of deploy "+p.ID)
	return decision
}

// writePolicies writes those of some services whose policies a decision changes.
func (p *pass) writePolicies(decision protection.Decision, services []*store.Service, cause string) {
	for _, svc := range services {
		if spec := decision.ApplyTo(svc.Spec); spec != svc.Spec {
			write := orchestrator.WritePolicies(p.tx, svc, spec, cause)
			p.tx.Add(write.Expect, write.Put)
		}
	}
}
