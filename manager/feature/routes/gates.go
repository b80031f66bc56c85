package routes

import (
	"slices"

	"skein/manager/api/redact"
	"skein/manager/api/route"
)

// showGates says of each route whose gates and maintenance stand before it, and takes the hashes of passwords out.
// The list has the routes of older services first.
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
		if closed := guards.Maintenance; closed != nil && !s.Maintenance {
			s.MaintenanceOf = closed.Name
		}
		for name := range s.Users {
			s.Users[name] = redact.Hidden
		}
	}

	// This comes last, so that no route passes for the origin of a maintenance that it has inherited.
	for i, s := range list {
		list[i].Maintenance = s.Maintenance || s.MaintenanceOf != ""
	}
}

func namesOf(routes []*route.Status) (names []string) {
	for _, s := range routes {
		names = append(names, s.Name)
	}
	return slices.Compact(names)
}
