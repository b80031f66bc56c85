package review

import (
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/route"
	"skein/manager/control/check"
	"skein/manager/feature/deploy/ledger"
)

// openSuccessorRisks is for a service that is renamed together with its host. It may as well be another site.
func (c *Change) openSuccessorRisks() (risks []project.Risk) {
	before := protection.RoutesOf(c.Before.AllSpecs()...).With(ledger.FormerRoutes(c.Cluster, c.Stack))
	after := protection.RoutesOf(c.Target.AllSpecs()...)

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
			risks = append(risks, project.Risk{Name: open.Host, Cause: cause, Fix: `If it is the same site, give it "password" or "allow"`})
		}
	}
	return risks
}

// openHostRisks refuses a new address under which everybody gets the pages of a protected path. To protect a path under only one
// of its addresses opens nothing, so that passes.
func (c *Change) openHostRisks() (risks []project.Risk) {
	var served []route.Route
	for _, spec := range c.Former.AllSpecs() {
		served = append(served, route.OfSpec(spec)...)
	}

	for _, spec := range c.Target.AllSpecs() {
		for _, way := range check.OpenAddresses(spec) {
			wasServed := slices.ContainsFunc(served, func(r route.Route) bool { return r.Host == way.Host && r.Covers(way.Path) })
			if !wasServed {
				risks = append(risks, project.Risk{Name: way.Host, Cause: way.String(), Fix: "Add a route for it with the same protection"})
			}
		}
	}
	return risks
}

// Gap is a protected route that one service gives up before another takes it over, because hooks or depends_on rule another order out.
type Gap struct {
	Route        *protection.Route
	Giver, Taker string
}

func (c *Change) openHandoverRisks() (risks []project.Risk) {
	for _, gap := range c.Gaps {
		risks = append(risks, project.Risk{
			Name: gap.Route.Host,
			Cause: fmt.Sprintf("service %s gives up the protected route %s before %s takes it over, so other routes of that host may be open in between",
				gap.Giver, gap.Route, gap.Taker),
			Fix: "Deploy it on both services first",
		})
	}
	return risks
}
