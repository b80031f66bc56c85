// This file says which routes of a deploy have never worked, and holds its verdict back until they have been tested.

package drive

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
)

// judgeNewRoutes runs when all steps are done, since a post-deploy hook may be what makes the site work. It returns the cause for which the
// deploy fails, if any, or reports that the verdict has to wait.
func (p *pass) judgeNewRoutes() (cause *project.Cause, waits bool) {
	all := p.newRoutes()
	if len(all) == 0 {
		if p.Source == project.FromRollback && len(p.servicesWithoutWorkingRoute()) > 0 {
			p.NewRoutes = &ledger.NewRoutesVerdict{} // It has left the version that failed.
		}
		return nil, false
	}

	var deadline time.Time
	if p.Options.Timeout > 0 {
		deadline = p.Started.Add(p.Options.Timeout)
	}

	var verdict ledger.NewRoutesVerdict
	var warnings []string
	for _, routes := range all {
		heard := p.listener.LookAtNewRoutes(p.tx, routes, deadline, p.now)
		waits = waits || heard.Waits
		warnings = append(warnings, heard.Warnings...)

		if st := p.Step(routes.Service.Name); st != nil && heard.Detail != "" {
			st.State = project.Running
			st.Detail = heard.Detail
		}
		if heard.Failure != nil {
			cause = cmp.Or(cause, heard.Failure)
			verdict.Failing = append(verdict.Failing, routes.Service.Name)
			verdict.Down = append(verdict.Down, heard.Down)
		}
	}

	if waits {
		p.wakeAt(p.now.Add(answers.Poll))
		return nil, true
	}

	p.NewRoutes = &verdict
	p.Warnings = append(p.Warnings, warnings...)
	return cause, false
}

// newRoutes returns, for each service, the routes that the stack's last good revision lacks, or that have failed ever since.
func (p *pass) newRoutes() (all []answers.NewRoutes) {
	if p.Source == project.FromRollback {
		return p.routesToRetest()
	}

	// Scripts expect Docker's result of "stack deploy".
	isJudged := p.Source == project.FromProject && !p.IsStackDeploy() || p.Source == project.FromEnv
	if !isJudged {
		return nil
	}

	failing := p.servicesWithoutWorkingRoute()
	var known []route.Route
	for name, svc := range p.fallback().Services {
		if svc.Spec != nil && !slices.Contains(failing, name) {
			known = append(known, route.OfSpec(svc.Spec)...)
		}
	}

	for _, name := range ledger.SortedKeys(p.target.Services) {
		svc := p.service(name)
		if svc == nil || !rollout.ComparesAnswers(svc.Spec.Labels) {
			continue
		}

		routes := answers.NewRoutes{Service: svc, NeedsProof: !p.hadWorkingRoute(name, failing)}
		for _, r := range route.OfSpec(svc.Spec) {
			if slices.ContainsFunc(known, r.Same) {
				routes.NeedsProof = false // It may have taken the route over from another service. Then judgeSite has tested it.
			} else {
				routes.Routes = append(routes.Routes, r)
			}
		}

		if len(routes.Routes) > 0 {
			all = append(all, routes)
		}
	}
	return all
}

// routesToRetest returns the routes that a rollback brings back, and that had never worked. Other routes do not delay its verdict.
func (p *pass) routesToRetest() (all []answers.NewRoutes) {
	for _, name := range p.Retests {
		if svc := p.service(name); svc != nil {
			all = append(all, answers.NewRoutes{Service: svc, Routes: route.OfSpec(svc.Spec), NeedsProof: true})
		}
	}
	return all
}

// admitFailingRoutes keeps anybody from taking a finished rollback for the return of a site that works.
func (p *pass) admitFailingRoutes() {
	failing := p.fallback().WithTestedRoutes(p.servicesWithoutWorkingRoute())
	if len(failing) > 0 {
		p.Cause.Message += ". The earlier version is back, but no route of " + strings.Join(failing, ", ") + " worked at its last test"
	}
}

func (p *pass) hadWorkingRoute(service string, failing []string) bool {
	before := p.fallback().Services[service].Spec
	return before != nil && route.IsRouted(before) && !slices.Contains(failing, service)
}

// servicesWithoutWorkingRoute returns those that have failed the stack's latest test of new routes.
func (p *pass) servicesWithoutWorkingRoute() []string {
	if tested := ledger.LastRouteTest(p.tx, p.Stack, p.Revision); tested != nil {
		return tested.NewRoutes.Failing
	}
	return nil
}
