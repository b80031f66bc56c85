package routes

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/redact"
	"skein/manager/api/route"
	"skein/manager/store"
)

// showGates says of each route whose gates stand before it and which nodes are too old for it, and takes the hashes of passwords out.
func showGates(tx store.ReadTx, list []route.Status) {
	var gated []string
	byHost, byService := map[string][]*route.Status{}, map[string][]route.Route{}
	for i, s := range list {
		byHost[s.Host], byService[s.ServiceID] = append(byHost[s.Host], &list[i]), append(byService[s.ServiceID], s.Route)
		if s.Gated() {
			gated = append(gated, s.Host)
		}
	}
	for _, routes := range byHost {
		slices.SortStableFunc(routes, func(a, b *route.Status) int { return len(b.Path) - len(a.Path) })
	}
	for _, routes := range byService {
		route.CloseOnOlderNodes(routes, gated)
	}
	older := olderNodes(tx)
	for i := range list {
		s := &list[i]
		guards := route.GuardsOf(s.Path, byHost[s.Host], byHost[route.Wildcard(s.Host)])
		s.PasswordOf, s.AllowOf = namesOf(guards.Password), namesOf(guards.Allow)
		if older != "" && slices.ContainsFunc(byService[s.ServiceID], func(r route.Route) bool { return r.Same(s.Route) && r.ClosedOnOlderNodes }) {
			s.Problems = append(s.Problems, older+": an older version knows no basic auth, IP allowlists, redirects or identity headers, and answers 503")
		}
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

// olderNodes names the nodes that answer routes, but know no gates.
func olderNodes(tx store.ReadTx) string {
	var names []string
	for _, n := range tx.Nodes() {
		if hasProxy(n) && n.FeatureLevel < api.LevelGates {
			names = append(names, n.Hostname)
		}
	}
	slices.Sort(names)
	return strings.Join(abbreviate(names), ", ")
}
