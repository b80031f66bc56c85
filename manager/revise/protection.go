package revise

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
)

// This file keeps what belongs to a volume or an address, and so may move between services. Package protection has the pure rules.
// It only ever sees one stack, so a preview gets nothing from production.

func keepUnnamedPolicies(r *revision) {
	if r.Stage == AllSent {
		for _, d := range r.drafts {
			d.Spec = protection.AsSent(d.Spec, d.Mentions)
		}
	}
	decision := protection.DeployPolicies(r.protectionChange())
	if r.Stage == Sending {
		decision.Lost = nil // A later request may create the service that takes them over.
	}
	r.apply(decision)
}

func keepPoliciesInForce(r *revision) {
	hasPolicies := func(d *draft) bool { return len(protection.Labels(d.have.Spec))+len(protection.Labels(d.Spec)) > 0 }
	if r.Deploys != nil || slices.ContainsFunc(r.drafts, hasPolicies) {
		r.apply(protection.RollBackPolicies(r.protectionChange(), r.earlierSpecs))
	}
}

func keepUnnamedGates(r *revision) {
	transit := RoutesInTransit.Get(r.tx, r.Stack).Value
	if r.Stage == AllSent {
		for _, d := range r.drafts {
			d.Spec = transit.withRoutesAsSent(d.Spec)
		}
	}
	change := r.protectionChange()
	change.FormerRoutes = transit.Found
	if r.Stage == Sending {
		change.FormerRoutes = protection.RoutesOf(change.Untouched...).With(transit.Found)
	}
	r.apply(protection.DeployGates(change))
	if r.Stage == Sending && transit.noteCompleted(change.After[0], r.drafts[0].Spec) {
		r.result.Notes = append(r.result.Notes, RoutesInTransit.Put(r.Stack, transit))
	}
}

func keepGatesInForce(r *revision) {
	change := r.protectionChange()
	if r.Deploys != nil {
		change.FormerRoutes = RoutesInTransit.Get(r.tx, r.Stack).Value.Found
	}
	if r.Stack == "" {
		// Services that are in no stack may share a host.
		for _, other := range r.tx.Services() {
			if other.Spec.Labels[api.StackLabel] == "" && r.inForce(other.Name) == nil {
				change.Before = append(change.Before, other.Spec)
				change.Untouched = append(change.Untouched, other.Spec)
			}
		}
	}
	r.apply(protection.RollBackGates(change))
}

func (r *revision) protectionChange() (change protection.Change) {
	for _, name := range slices.Sorted(maps.Keys(r.FormerPolicies)) {
		var now *swarm.ServiceSpec
		if svc := r.inForce(name); svc != nil {
			now = svc.Spec
		}
		change.Before = append(change.Before, protection.Orphaned(name, r.FormerPolicies[name], now))
	}
	for _, svc := range r.InForce {
		// One request of docker stack deploy says nothing about the policies of the other services.
		if r.Stage != Sending || hasDraft(r.drafts, svc.Name) {
			change.Before = append(change.Before, svc.Spec)
		}
	}
	if r.heirs == nil {
		r.heirs = r.possibleHeirs()
	}
	for _, d := range slices.Concat(r.drafts, r.heirs) {
		change.After = append(change.After, d.Spec)
	}
	for _, other := range r.others() {
		if !hasDraft(r.heirs, other.Name) {
			change.Untouched = append(change.Untouched, other.Spec)
		}
	}
	return change
}

// possibleHeirs returns the services that a rollback may write although they do not return. A deploy writes only what it has planned.
func (r *revision) possibleHeirs() (heirs []*draft) {
	if r.Stage != AtOnce {
		return nil
	}
	for _, other := range r.others() {
		// Writing a job would run it. The rollback of one service leaves cron jobs alone too.
		if !other.Job() || r.Deploys != nil && !RunsWhenWritten(other.Spec) {
			heirs = append(heirs, &draft{Wanted: Wanted{Spec: other.Spec}, have: other})
		}
	}
	return heirs
}

func (r *revision) apply(decision protection.Decision) {
	for _, d := range slices.Concat(r.drafts, r.heirs) {
		d.Spec = decision.ApplyTo(d.Spec)
	}
	for _, text := range decision.Opened {
		r.say(project.Exposes, "%s", text)
	}
	for _, text := range slices.Concat(decision.Kept, decision.Lost) {
		r.say(project.Warns, "%s", text)
	}
}

// earlierSpecs yields the histories of the services that exist, which include changes by hand, and then that of the stack.
func (r *revision) earlierSpecs(yield func(*swarm.ServiceSpec) bool) {
	for _, svc := range r.InForce {
		for spec := range specsOf(r.tx, svc) {
			if !yield(spec) {
				return
			}
		}
	}
	if r.Deploys != nil {
		r.Deploys.Specs()(yield)
	}
}

// Protect returns another spec of the same service with the revised policies and routes. It is for the record of a deploy whose service
// was scaled or has rolled back meanwhile.
func (r Revised) Protect(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	protected := protection.Without(spec)
	maps.Copy(protected.Labels, protection.Labels(r.spec))
	if !protection.RoutesOf(spec, r.spec).Gated() {
		return protected
	}
	return protection.WithRouteLabels(protected, protection.RouteLabels(r.spec))
}
