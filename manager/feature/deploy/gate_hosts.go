package deploy

import (
	"context"
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store"
)

// checkLostHosts finds a deploy that takes all hosts from a stack. Two projects of the same name often both have a "web" and a "db",
// but hardly one host. It must run before planTasks, while the view has the tasks that run.
func (p *planner) checkLostHosts(context.Context) error {
	before, after := p.before.hosts(), p.target.hosts()
	before = slices.DeleteFunc(before, func(host string) bool { return host == route.AnyHost }) // It says nothing about the project.

	keepsOne := func(host string) bool {
		overlaps := func(former string) bool {
			return former == host || route.Wildcard(former) == host || former == route.Wildcard(host)
		}
		return host == route.AnyHost || slices.ContainsFunc(before, overlaps)
	}
	if len(before) == 0 || slices.ContainsFunc(after, keepsOne) || p.hasNeverServed() {
		return nil
	}

	p.addRisk(project.Risk{
		Name:  before[0],
		Cause: fmt.Sprintf("stack %s would stop serving %s, and keep none of its hosts", p.stack, shortList(before)),
		Fix:   "Check that no Compose file or env file is missing. If this is another project, deploy it under another name",
	})
	return nil
}

// hasNeverServed reports whether all deploys of the stack have failed, and no task runs behind its hosts.
func (p *planner) hasNeverServed() (never bool) {
	p.view(func(tx store.ReadTx) {
		deploys := history(tx, p.stack)
		never = len(deploys) > 0 && !slices.ContainsFunc(deploys, func(rec *record) bool { return rec.State == project.Succeeded })

		serves := func(svc *store.Service) bool {
			return len(route.LenientOf(svc.Spec.Labels)) > 0 && slices.ContainsFunc(tx.TasksByService(svc.Id), keepsRunning)
		}
		never = never && !slices.ContainsFunc(servicesOf(tx, p.stack), serves)
	})
	return never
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
