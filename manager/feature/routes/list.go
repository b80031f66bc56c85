package routes

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/reason"
)

// list returns the status of all routes. With ?name= it returns only those of one route, host or service, and includes their traffic
// and maintenance page.
func (p *Proxies) list(_ context.Context, r feature.Request) ([]route.Status, error) {
	t := cmp.Or(p.term.Load(), &term{}) // A new leader may be asked before its term has begun.
	var list []route.Status
	err := p.view(t, func(tx store.ReadTx) { list = t.allStatuses(tx) })
	if err != nil {
		return nil, err
	}

	name := strings.TrimSuffix(r.Query.Get("name"), "/")
	if name == "" {
		for i := range list {
			list[i].MaintenancePage = ""
		}
	} else {
		list = slices.DeleteFunc(list, func(s route.Status) bool { return !matchesName(s, name) })
		for i := range list {
			list[i].Traffic = new(p.Traffic(list[i].ServiceID))
		}
	}

	// The sort is stable so that, of two services with the same route, the one that gets the requests stays first.
	slices.SortStableFunc(list, func(a, b route.Status) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

// matchesName reports whether name is that of the route, its host or its service.
func matchesName(s route.Status, name string) bool {
	return slices.Contains([]string{s.Name, s.Host, s.Service, s.ServiceID}, name)
}

// allStatuses returns the status of every route, those of older services first.
func (t *term) allStatuses(tx store.ReadTx) []route.Status {
	servingNodes, nodeProblems := servedOn(tx)
	nodeProblems = append(nodeProblems, t.nodeProblems(tx)...)
	ofHeldNodes := heldNodesProblem(tx)
	ejectedByService := t.ejected()

	list := []route.Status{} // Clients get an empty JSON array, and never null.
	ownerByRoute := map[string]string{}
	for _, svc := range slices.SortedFunc(slices.Values(tx.Services()), routestate.OlderFirst) {
		for _, status := range statusesOfService(tx, svc) {
			owner := cmp.Or(ownerByRoute[status.Name], svc.Name)
			ownerByRoute[status.Name] = owner
			if owner != svc.Name {
				status.AddProblem(reason.RouteTaken, "the older service "+owner+" gets the requests")
			}

			if ofHeldNodes != "" {
				status.AddProblem(reason.LevelTooLow, ofHeldNodes)
			}

			status.Problems = append(status.Problems, nodeProblems...)
			status.ServedOn = servingNodes
			status.Ejected = ejectedByService[svc.Id]
			list = append(list, status)
		}
	}

	showGates(list)
	return list
}

// heldNodesProblem names the nodes that serve routes and hear of no change to them, such as a new password. It is "" if there are none.
func heldNodesProblem(tx store.ReadTx) string {
	var hostnames []string
	for _, n := range tx.Nodes() {
		if n.AwaitsUpgrade() && !route.Excluded(n.Labels, store.ClusterLabels(tx)) {
			hostnames = append(hostnames, n.Hostname)
		}
	}
	if hostnames == nil {
		return ""
	}

	slices.Sort(hostnames)
	return strings.Join(abbreviate(hostnames), ", ") + `: too old, and goes by the route's former tasks and passwords: run "skein upgrade"`
}

// statusesOfService returns a status for each route of a service. They differ only in the route.
func statusesOfService(tx store.ReadTx, svc *store.Service) (list []route.Status) {
	routes := route.ForStatus(svc.Spec)
	if len(routes) == 0 {
		return nil
	}

	status := route.Status{Service: svc.Name, ServiceID: svc.Id, Stack: svc.Spec.Labels[api.StackLabel]}
	if split := routestate.Splits.Get(tx, svc.Id); split.Version != 0 {
		status.Split = &split.Value
	}
	tx.EachTaskOfService(svc.Id, func(task store.TaskRef) bool {
		countTask(&status, task, tx.Node(task.NodeID()))
		return true
	})

	for _, r := range routes {
		status.Name = r.String()
		status.Route = r
		list = append(list, status)
	}
	return list
}

// countTask adds a task to status if the proxies can send it requests. Its problem replaces that of an earlier task, so that many
// replicas give one line.
func countTask(status *route.Status, task store.TaskRef, node *store.Node) {
	if task.State() != api.TaskRunning || task.Desired() > api.TaskRunning {
		return
	}
	if node == nil || node.Status.GetState() == "down" {
		return
	}

	status.Tasks++
	if task.Status().Why().Code == reason.RouteUnreachable {
		status.Problems = nil
		status.AddProblem(reason.RouteUnreachable, "a task does not listen where a route of the service leads: see skein why")
	}
}
