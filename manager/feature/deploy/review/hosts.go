package review

import (
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
)

// lostHostRisks finds a deploy that takes all hosts from a stack. Two projects of the same name often both have a "web" and a "db",
// but hardly one host.
func (c *Change) lostHostRisks() []project.Risk {
	before, after := routedHosts(c.Before), routedHosts(c.Target)
	before = slices.DeleteFunc(before, func(host string) bool { return host == route.AnyHost }) // It says nothing about the project.

	keepsOne := func(host string) bool {
		overlaps := func(former string) bool {
			return former == host || route.Wildcard(former) == host || former == route.Wildcard(host)
		}
		return host == route.AnyHost || slices.ContainsFunc(before, overlaps)
	}
	if len(before) == 0 || slices.ContainsFunc(after, keepsOne) || c.hasNeverServed() {
		return nil
	}

	return []project.Risk{{
		Name:  before[0],
		Cause: fmt.Sprintf("stack %s would stop serving %s, and keep none of its hosts", c.Stack, shortList(before)),
		Fix:   "Check that no Compose file or env file is missing. If this is another project, deploy it under another name",
	}}
}

// hasNeverServed reports whether all deploys of the stack have failed, and no task runs behind its hosts.
func (c *Change) hasNeverServed() bool {
	deploys := ledger.History(c.Cluster, c.Stack)
	hasSucceeded := slices.ContainsFunc(deploys, func(rec *ledger.Record) bool { return rec.State == project.Succeeded })
	return len(deploys) > 0 && !hasSucceeded && !c.ServesRoutes
}

// routedHosts returns those of all routes, in order.
func routedHosts(r ledger.Revision) []string {
	hosts := map[string]bool{}
	for _, spec := range r.AllSpecs() {
		for _, served := range route.LenientOf(spec.Labels) {
			hosts[served.Host] = true
		}
	}
	return ledger.SortedKeys(hosts)
}
