package requests

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// chooseServices finds the services whose requests are listed. A service outside the query's stacks is treated like one that does not exist.
func (q *query) chooseServices(all []*store.Service) error {
	chosen := where(all, q.isInScope)
	if q.name != "" {
		chosen = named(q.name, chosen, all)
		if len(chosen) == 0 {
			return errkind.NotFound(`no app, service or host that you may deploy is named %.200q: "skein route ls" lists the routes`, q.name)
		}
		if !slices.ContainsFunc(chosen, func(s *store.Service) bool { return len(route.Of(s.Spec.Labels)) > 0 }) {
			return errkind.Invalid("%.200q has no route, and Skein sees only the requests to routes", q.name)
		}
	}

	q.serviceNames = map[string]string{}
	for _, s := range chosen {
		q.serviceNames[s.Id] = s.Spec.Name
	}

	q.allServices = q.name == "" && q.stacks == nil && !q.onlyStacks
	if !q.allServices {
		q.serviceIDs = slices.Sorted(maps.Keys(q.serviceNames))
	}
	return nil
}

func (q *query) isInScope(s *store.Service) bool {
	stack := s.Spec.Labels[api.StackLabel]
	if q.onlyStacks && stack == "" {
		return false
	}
	return q.stacks == nil || slices.Contains(q.stacks, stack)
}

// named looks for a service, a stack and a route, in the order of "skein why".
func named(name string, inScope, all []*store.Service) []*store.Service {
	service := strings.TrimPrefix(name, "service/")
	if found := where(inScope, func(s *store.Service) bool { return s.Spec.Name == service || s.Id == service }); found != nil {
		return found
	}

	stack := strings.TrimPrefix(name, "stack/")
	if found := where(inScope, func(s *store.Service) bool { return s.Spec.Labels[api.StackLabel] == stack }); found != nil && stack != "" {
		return found
	}

	// Among all routes, or the user's wildcard would stand in for another stack's host.
	to, ok := route.Lookup(routesOf(all), strings.TrimPrefix(name, "route/"))
	return where(inScope, func(s *store.Service) bool { return ok && s.Id == to.ServiceID })
}

// routesOf begins with the oldest service, which gets the requests if two have the same route.
func routesOf(services []*store.Service) (routes []route.Status) {
	byAge := func(a, b *store.Service) int { return cmp.Compare(a.Meta.GetCreated(), b.Meta.GetCreated()) }
	for _, s := range slices.SortedFunc(slices.Values(services), byAge) {
		for _, r := range route.Of(s.Spec.Labels) {
			routes = append(routes, route.Status{Route: r, ServiceID: s.Id})
		}
	}
	return routes
}

func where[T any](items []T, matches func(T) bool) (found []T) {
	for _, item := range items {
		if matches(item) {
			found = append(found, item)
		}
	}
	return found
}
