package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/route"
	"skein/manager/control/check"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

// warnOfOpenRoutes names the routes that may show protected pages to everybody, where no rule can carry the protection over.
func (p *planner) warnOfOpenRoutes(context.Context) error {
	after := protection.RoutesOf(p.target.allSpecs()...)
	p.view(func(tx store.ReadTx) {
		p.warnOfOpenSuccessors(protection.RoutesOf(p.before.allSpecs()...).With(formerRoutes(tx, p.stack)), after)
		if preview, ok := previewstate.Get(tx, p.stack); ok {
			p.checkOpenPreview(preview.Of, protection.RoutesOf(capture(tx, preview.Of).allSpecs()...), after)
		}
	})
	return nil
}

// warnOfOpenSuccessors is for a service that is renamed together with its host. It may as well be another site.
func (p *planner) warnOfOpenSuccessors(before, after protection.Routes) {
	for _, was := range before {
		hasSuccessor := slices.ContainsFunc(after, func(r *protection.Route) bool {
			return was.Overlaps(r.Address) || r.Gated() && r.Path == was.Path && len(before.At(r.Address)) == 0
		})
		if !was.Gated() || hasSuccessor {
			continue
		}
		for _, open := range after.Unguarded() {
			if len(before.At(open.Address)) > 0 {
				continue
			}

			cause := fmt.Sprintf("the new route %s is open to everybody, and the protected route %s goes away", open, was)
			p.refuseExposure(project.Risk{Name: open.Host, Cause: cause, Fix: `If it is the same site, give it "password" or "allow"`})
		}
	}
}

// refuseExposure only warns where the gate does not judge, as in a rollback.
func (p *planner) refuseExposure(risk project.Risk) {
	if p.isGated() {
		p.addRisk(risk)
	} else {
		p.event(project.Exposes, "%s", risk.Cause)
	}
}

// checkWaysAroundRoutes refuses a new address under which everybody gets the pages of a protected path. To protect a path under only one
// of its addresses opens nothing, so that passes.
func (p *planner) checkWaysAroundRoutes(context.Context) error {
	var served []route.Route
	p.view(func(tx store.ReadTx) {
		for _, spec := range p.former(tx).allSpecs() {
			served = append(served, route.OfSpec(spec)...)
		}
	})

	for _, spec := range p.target.allSpecs() {
		for _, way := range check.OpenAddresses(spec) {
			wasServed := slices.ContainsFunc(served, func(r route.Route) bool { return r.Host == way.Host && r.Covers(way.Path) })
			if !wasServed {
				p.addRisk(project.Risk{Name: way.Host, Cause: way.String(), Fix: "Add a route for it with the same protection"})
			}
		}
	}
	return nil
}

// checkOpenPreview does not copy production's password, since whoever deploys previews could read its hash.
func (p *planner) checkOpenPreview(of string, production, preview protection.Routes) {
	for _, original := range production {
		service := p.stack + strings.TrimPrefix(original.Service, of)
		hasOwnGate := slices.ContainsFunc(preview, func(r *protection.Route) bool { return r.Service == service && r.Path == original.Path && r.Gated() })
		if !original.Gated() || hasOwnGate {
			continue
		}
		for _, open := range preview.Unguarded() {
			if open.Service == service && open.Overlaps(protection.Address{Host: open.Host, Path: original.Path}) {
				p.judgeOpenPreviewRoute(open, original)
			}
		}
	}
}

// judgeOpenPreviewRoute refuses a new route, although the gate's other rules spare previews: a preview's data is throwaway, but its pages
// are production's. The name at stake is production's host, so that one flag serves a pipeline for all of its previews.
func (p *planner) judgeOpenPreviewRoute(open, original *protection.Route) {
	cause := fmt.Sprintf("route %s is open to everybody, although production protects that service", open)
	const fix = `Add "password" or "allow" to the file`

	wasServed := len(protection.RoutesOf(p.before.allSpecs()...).At(open.Address)) > 0
	if p.intent.BringsFiles() && !wasServed {
		p.risks = append(p.risks, project.Risk{Name: original.Host, Cause: cause, Fix: fix})
	} else {
		p.notice(project.Exposes, "%s. %s", cause, fix)
	}
}
