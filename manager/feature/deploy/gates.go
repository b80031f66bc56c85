package deploy

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/control"
	"skein/manager/store"
)

// This file keeps the passwords and allowlists of routes while a deploy hands them from one service to another.

func (r revision) allSpecs() (specs []*swarm.ServiceSpec) {
	for _, svc := range r.Services {
		specs = append(specs, svc.Spec)
	}
	return specs
}

// formerRoutes returns the routes that the running deploy has found, or the last one if that has failed, or the stack's removal.
func formerRoutes(tx store.ReadTx, stack string) protection.Routes {
	return control.RoutesInTransit.Get(tx, stack).Value.Found
}

func (r *record) beginTransit(tx store.WriteTx, current revision) {
	noteRoutes(tx, r.Stack, current, r.Source == project.FromDocker)
}

// noteRoutes stores the routes of a stack for formerRoutes. An older leader would never remove the note.
func noteRoutes(tx store.WriteTx, stack string, current revision, sending bool) {
	former := formerRoutes(tx, stack)
	found := protection.RoutesOf(current.allSpecs()...).With(former)
	if (found.Gated() || former != nil) && tx.Cluster().GetFeatureLevel() >= api.LevelRollouts {
		tx.Add(control.RoutesInTransit.Put(stack, control.Transit{Found: found, Sending: sending}))
	}
}

// settleTransit is called when nothing more is sent, and at the verdict. A failed deploy leaves its note to the next one.
func (r *record) settleTransit(tx store.WriteTx) {
	found := formerRoutes(tx, r.Stack)
	hadServices := slices.ContainsFunc(r.Steps, func(st *step) bool { return st.Action != project.Create && st.Action != project.Run })
	switch {
	case found == nil:
	// The rollback of the first deploy after a removal leaves no service that could hold the routes.
	case r.State == project.Succeeded || r.State == project.RolledBack && hadServices:
		tx.Add(control.RoutesInTransit.Delete(r.Stack))
	default:
		tx.Add(control.RoutesInTransit.Put(r.Stack, control.Transit{Found: found}))
	}
}

// withRoutesAsSent returns a stored spec with the routes that docker stack deploy has sent, unless somebody has changed them since.
func withRoutesAsSent(transit control.Transit, stored *swarm.ServiceSpec) *swarm.ServiceSpec {
	routes, completed := transit.Completed[stored.Name]
	if !completed || !maps.Equal(routes.Stored, protection.RouteLabels(stored)) {
		return stored
	}
	return protection.WithRouteLabels(stored, routes.Sent)
}

// withGatesOf returns an earlier revision with the passwords and allowlists that a rollback from current would keep.
func (r revision) withGatesOf(current revision) revision {
	decision := protection.RollBackGates(protection.Change{Before: current.allSpecs(), After: r.allSpecs()})
	r.Services = maps.Clone(r.Services)
	for name, svc := range r.Services {
		svc.Spec = decision.ApplyTo(svc.Spec)
		r.Services[name] = svc
	}
	return r
}

// handOverGates has a service that gives up a protected route wait for those that protect its host afterwards. Otherwise the routes of
// other services would be open in between. It returns a text for each handover that hooks or depends_on rule out.
func handOverGates(rec *record, before, target revision) (gaps []string) {
	remaining := protection.RoutesOf(target.allSpecs()...)
	for _, was := range protection.RoutesOf(before.allSpecs()...) {
		giver := rec.step(was.Service)
		stays := slices.ContainsFunc(remaining.At(was.Address), func(r *protection.Route) bool { return r.Service == was.Service && r.Gated() })
		if giver == nil || stays || !was.Gated() {
			continue
		}
		for _, is := range remaining {
			taker := rec.step(is.Service)
			if taker == nil || taker == giver || taker.Action == "" || !is.Gated() || !was.Overlaps(is.Address) {
				continue
			}
			switch {
			case taker.Phase > giver.Phase || rec.waitsFor(taker, giver.Name, map[string]bool{}):
				gaps = append(gaps, "service "+giver.Name+" gives up the protected route "+was.String()+" before "+taker.Name+
					" takes it over, so other routes of that host may be open in between: deploy it on both services first")
			case giver.After[taker.Name] == "":
				giver.After[taker.Name] = written
			}
		}
	}
	return gaps
}

// waitsFor reports whether a step waits for a service, directly or through others.
func (r *record) waitsFor(st *step, service string, seen map[string]bool) bool {
	seen[st.Name] = true
	for name := range st.After {
		if name == service || !seen[name] && r.waitsFor(r.step(name), service, seen) {
			return true
		}
	}
	return false
}
