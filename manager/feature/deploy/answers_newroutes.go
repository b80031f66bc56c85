// This file says which routes of a deploy have never worked, and holds its verdict back until they have been tested.

package deploy

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
)

// newRoutesVerdict is what the tests of a deploy's new routes have shown.
type newRoutesVerdict struct {
	// Failing names the services none of whose routes has worked. Later deploys test them again.
	Failing []string `json:",omitempty"`
}

// judgeNewRoutes runs when all steps are done, since a post-deploy hook may be what makes the site work. It returns the cause for which the
// deploy fails, if any, or reports that the verdict has to wait.
func (p *pass) judgeNewRoutes() (cause *project.Cause, waits bool) {
	all := p.newRoutes()
	if len(all) == 0 {
		return nil, false
	}

	var deadline time.Time
	if p.Options.Timeout > 0 {
		deadline = p.Started.Add(p.Options.Timeout)
	}

	var verdict newRoutesVerdict
	var warnings []string
	for _, routes := range all {
		heard := p.listener.LookAtNewRoutes(p.tx, routes, deadline, p.now)
		waits = waits || heard.Waits
		warnings = append(warnings, heard.Warnings...)

		if st := p.step(routes.Service.Name); st != nil && heard.Detail != "" {
			st.State = project.Running
			st.Detail = heard.Detail
		}
		if heard.Failure != nil {
			cause = cmp.Or(cause, heard.Failure)
			verdict.Failing = append(verdict.Failing, routes.Service.Name)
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
	// Scripts expect Docker's result of "stack deploy", and a rollback is never held up.
	isJudged := p.Source == project.FromProject && !p.isStackDeploy() || p.Source == project.FromEnv
	if !isJudged {
		return nil
	}

	failing := p.servicesWithoutWorkingRoute()
	var known []route.Route
	for name, svc := range fallbacks.Get(p.tx, p.Stack).Value.Services {
		if svc.Spec != nil && !slices.Contains(failing, name) {
			known = append(known, route.OfSpec(svc.Spec)...)
		}
	}

	// An earlier leader would give another verdict, and forget which services have failed.
	mayFail := p.tx.Cluster().GetFeatureLevel() >= api.LevelSafeDefaults

	for _, name := range keys(p.target.Services) {
		svc := p.service(name)
		if svc == nil || !rollout.ComparesAnswers(svc.Spec.Labels) {
			continue
		}

		routes := answers.NewRoutes{Service: svc, NeedsProof: mayFail && !p.hadWorkingRoute(name, failing)}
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

func (p *pass) hadWorkingRoute(service string, failing []string) bool {
	before := fallbacks.Get(p.tx, p.Stack).Value.Services[service].Spec
	return before != nil && route.IsRouted(before) && !slices.Contains(failing, service)
}

// servicesWithoutWorkingRoute returns those that have failed the stack's latest test of new routes.
func (p *pass) servicesWithoutWorkingRoute() []string {
	for _, rec := range history(p.tx, p.Stack) {
		if rec != nil && rec.NewRoutes != nil {
			return rec.NewRoutes.Failing
		}
	}
	return nil
}
