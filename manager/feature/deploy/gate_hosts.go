package deploy

import (
	"context"
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

// checkLostHosts finds a deploy that takes all hosts from a stack. Two projects of the same name often both have a "web" and a "db",
// but hardly one host.
func (p *planner) checkLostHosts(context.Context) error {
	before, after := p.before.hosts(), p.target.hosts()
	before = slices.DeleteFunc(before, func(host string) bool { return host == route.AnyHost }) // It says nothing about the project.

	isKept := func(host string) bool { return host == route.AnyHost || slices.Contains(before, host) }
	if len(before) == 0 || slices.ContainsFunc(after, isKept) {
		return nil
	}

	p.addRisk(project.Risk{
		Name:  before[0],
		Cause: fmt.Sprintf("stack %s would stop serving %s, and keep none of its hosts", p.stack, shortList(before)),
		Fix:   "Check that no Compose file or env file is missing. If this is another project, deploy it under another name",
	})
	return nil
}

// hosts returns those of all routes, in order.
func (r revision) hosts() []string {
	hosts := map[string]bool{}
	for _, spec := range r.allSpecs() {
		for _, served := range route.LenientOf(spec.Labels) {
			hosts[served.Host] = true
		}
	}
	return keys(hosts)
}
