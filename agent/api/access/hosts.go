package access

import "skein/manager/api/route"

// checkRoutes lets a stack take any free host, like any free port. A wildcard needs a grant: it takes a whole domain from the other stacks.
// So does the route for any host.
func (c *specCheck) checkRoutes() {
	for _, r := range route.Of(c.spec.Labels) {
		if r.Host == route.Wildcard(r.Host) || r.Host == route.AnyHost {
			c.need("route", r.Host)
		}
	}
}
