package deploy

import (
	"context"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sync/errgroup"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
)

// A verdict only covers the routes that were up before the deploy. This file has the cluster request the new ones, whose names the
// client's DNS may not know yet.

const (
	routeTestsWait = 5 * time.Second
	// routeTestsAtOnce stays below the ten sessions that sshd allows on one connection by default.
	routeTestsAtOnce = 6
)

// routeFaults says what is wrong with the response of a route, by the route's name.
type routeFaults map[string]string

// isFirstSuccess reports whether no earlier deploy of the stack has succeeded. One that failed leaves its routes behind, untested.
func (r *run) isFirstSuccess(d project.Deploy) bool {
	var deploys []project.Deploy
	if err := r.Get(r.cmd, deploysPath+"?stack="+url.QueryEscape(d.Stack), &deploys); err != nil {
		return false
	}
	return !slices.ContainsFunc(deploys, func(other project.Deploy) bool {
		return other.Revision < d.Revision && other.State == project.Succeeded
	})
}

// newRoutes returns the names of the printed routes that a deploy has added. If it is the stack's first, those are all.
func newRoutes(d project.Deploy, services []swarm.Service, isFirst bool) (names []string) {
	actions := map[string]string{}
	for _, p := range d.Services {
		actions[p.Name] = p.Action
	}

	for _, s := range services {
		if !rollout.ComparesAnswers(s.Spec.Labels) {
			continue // Its owner wants no test requests.
		}

		var before []route.Route
		switch action := actions[s.Spec.Name]; {
		case isFirst, action == project.Create:
		case action == project.Update && s.PreviousSpec != nil:
			before = route.LenientOf(s.PreviousSpec.Labels)
		default:
			continue
		}

		routes := route.LenientOf(s.Spec.Labels)
		for _, r := range routes[:min(len(routes), maxAddresses)] {
			if r.Host != route.AnyHost && !slices.ContainsFunc(before, r.Same) {
				names = append(names, r.String())
			}
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// testRoutes has the daemon request each route once. The deploy has succeeded whatever comes of that, so errors are dropped.
func (r *run) testRoutes(names []string) routeFaults {
	unbounded := r.cmd.Context()
	ctx, cancel := context.WithTimeout(unbounded, routeTestsWait)
	defer cancel()
	r.cmd.SetContext(ctx)
	defer r.cmd.SetContext(unbounded)

	faults := routeFaults{}
	var mu sync.Mutex
	var tests errgroup.Group
	tests.SetLimit(routeTestsAtOnce)
	for _, name := range names {
		tests.Go(func() error {
			var answer checkup.Answer
			err := r.Get(r.cmd, endpoint.Why.Path+"?name="+url.QueryEscape("address/"+name), &answer)

			// A daemon without a leader explains that instead.
			if err == nil && answer.Kind == "address" && len(answer.Findings) > 0 {
				mu.Lock()
				defer mu.Unlock()
				faults[name] = answer.Findings[0].Cause
			}
			return nil
		})
	}

	_ = tests.Wait()
	return faults
}
