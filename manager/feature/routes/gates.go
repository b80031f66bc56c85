package routes

import (
	"slices"

	"skein/manager/api/redact"
	"skein/manager/api/route"
)

// showGates says of each route whose gates stand before it, and takes the hashes of passwords out.
func showGates(list []route.Status) {
	byHost := map[string][]*route.Status{}
	for i, s := range list {
		byHost[s.Host] = append(byHost[s.Host], &list[i])
	}
	for _, routes := range byHost {
		slices.SortStableFunc(routes, func(a, b *route.Status) int { return len(b.Path) - len(a.Path) })
	}
	for i := range list {
		s := &list[i]
		guards := route.GuardsOf(s.Path, byHost[s.Host], byHost[route.Wildcard(s.Host)])
		s.PasswordOf, s.AllowOf = namesOf(guards.Password), namesOf(guards.Allow)
		for name := range s.Users {
			s.Users[name] = redact.Hidden
		}
	}
}

func namesOf(routes []*route.Status) (names []string) {
	for _, s := range routes {
		names = append(names, s.Name)
	}
	return slices.Compact(names)
}
