package routes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/reason"
)

const maxNamed = 3 // nodes of a problem, and problems of nodes: each route repeats them

// list shows all routes; with ?name= those of a route, host or service, with their traffic and maintenance page.
func (p *Proxies) list(_ context.Context, r feature.Request) ([]route.Status, error) {
	t := cmp.Or(p.term.Load(), &term{}) // there is none below the feature level
	list := []route.Status{}
	err := p.view(t, func(tx store.ReadTx) {
		nodes, ofNodes := servedOn(tx)
		ofNodes, first := append(ofNodes, t.nodeProblems(tx)...), map[string]string{}
		ejected := t.ejected()
		for _, svc := range slices.SortedFunc(slices.Values(tx.Services()), routestate.OlderFirst) {
			for _, s := range statuses(tx, svc) {
				if first[s.Name] = cmp.Or(first[s.Name], svc.Name); first[s.Name] != svc.Name {
					s.AddProblem(reason.RouteTaken, "the older service "+first[s.Name]+" gets the requests")
				}
				if s.Host == route.AnyHost && slices.ContainsFunc(tx.Nodes(), routestate.BeforeGates) {
					s.Problems = append(s.Problems, "nodes of an older version do not answer it")
				}
				s.ServedOn, s.Problems = nodes, append(s.Problems, ofNodes...)
				s.Ejected = ejected[svc.Id]
				list = append(list, s)
			}
		}
		showGates(tx, list)
	})
	if err != nil {
		return nil, err
	}
	name := strings.TrimSuffix(r.Query.Get("name"), "/")
	list = slices.DeleteFunc(list, func(s route.Status) bool {
		return !slices.Contains([]string{"", s.Name, s.Host, s.Service, s.ServiceID}, name)
	})
	for i := range list {
		if name == "" {
			list[i].MaintenancePage = ""
		} else {
			list[i].Traffic = new(p.Traffic(list[i].ServiceID))
		}
	}
	slices.SortStableFunc(list, func(a, b route.Status) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

func statuses(tx store.ReadTx, svc *store.Service) (list []route.Status) {
	routes := route.OfSpec(svc.Spec)
	if len(routes) == 0 {
		return nil
	}
	s := route.Status{Service: svc.Name, ServiceID: svc.Id, Stack: svc.Spec.Labels[api.StackLabel]}
	if split := routestate.Splits.Get(tx, svc.Id); split.Version != 0 {
		s.Split = &split.Value
	}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		switch n := tx.Node(t.NodeID()); {
		case t.State() != api.TaskRunning || t.Desired() > api.TaskRunning:
		case n.GetFeatureLevel() < api.LevelDeploys:
			s.Problems = []string{"tasks on nodes of an older version get no requests: move them with service update --force"}
		case n.Status.GetState() != "down":
			s.Tasks++
			if t.Status().Why().Code == reason.RouteUnreachable {
				s.Problems = nil
				s.AddProblem(reason.RouteUnreachable, "a task does not listen where a route of the service leads: see skein why")
			}
		}
		return true
	})
	for _, r := range routes {
		s.Name, s.Route = r.String(), r
		list = append(list, s)
	}
	return list
}

// nodeProblems says where routes are not served.
func (t *term) nodeProblems(tx store.ReadTx) (list []string) {
	nodes, cluster := map[string][]string{}, store.ClusterLabels(tx)
	for _, n := range tx.Nodes() {
		var problems []string
		if route.Excluded(n.Labels, cluster) {
			if routestate.BeforeGates(n) {
				problems = []string{"an older version answers HTTP in spite of " + route.LabelNodes + "=off"}
			}
		} else if r := t.reports[n.Id]; r.fresh() {
			problems = r.Problems
		} else if n.Status.GetState() == "ready" && !hasProxy(n) {
			problems = []string{"an older version answers no routes"}
		}
		for _, problem := range problems {
			nodes[problem] = append(nodes[problem], n.Hostname)
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(nodes)) {
		slices.Sort(nodes[problem])
		list = append(list, fmt.Sprintf("%s: %.200s", strings.Join(few(nodes[problem]), ", "), problem))
	}
	return few(list)
}

func few(list []string) []string {
	if len(list) <= maxNamed+1 {
		return list
	}
	return append(list[:maxNamed], fmt.Sprintf("%d more", len(list)-maxNamed))
}
