package answers

import (
	"context"
	"net"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/routes"
	"skein/manager/store"
)

// maxNodes are tried for one test request.
const maxNodes = 3

// Source is where answers come from. The zero value has none.
type Source struct {
	// Traffic must not be called inside a view of the store.
	Traffic func(serviceID string) route.Traffic
	// Comparing tells the proxies to eject no task of the new version for the next seconds. It may be nil.
	Comparing func(serviceID string, oldRevisions []uint64)
	// Probe sends one test request through the proxy of a node. If revisions are given, it reaches only a task of those that is in rotation.
	Probe func(ctx context.Context, n *store.Node, r route.Route, revisions []uint64) diagnose.TestAnswer
	// Inside sends one through the proxy of this daemon, past the route's password and allowlist. Without it, routes that have those
	// and new routes get no test request.
	Inside func(ctx context.Context, r route.Route, revisions []uint64, limit time.Duration) diagnose.TestAnswer
	// NodeID is the manager's own node. It is tried first, because no firewall lies in between.
	NodeID string
}

// ProbeHTTP is the Probe of a real cluster. It sends the request that "skein why" sends.
func ProbeHTTP(ctx context.Context, n *store.Node, r route.Route, revisions []uint64) diagnose.TestAnswer {
	address, _, err := net.SplitHostPort(n.RpcAddr)
	if err != nil {
		return diagnose.TestAnswer{}
	}
	return diagnose.SendTestRequest(ctx, new(net.Dialer).DialContext, address, r, revisions)
}

// targets returns the routes of a service that may get test requests, and the nodes to send them through.
func (s Source) targets(tx store.ReadTx, serviceID string) ([]route.Status, []*store.Node) {
	testable, nodes := routes.TestTargets(tx, serviceID)
	if s.Probe == nil || len(nodes) == 0 {
		return nil, nil
	}
	if s.Inside == nil {
		testable = slices.DeleteFunc(testable, route.Status.IsGuarded)
	}
	if own := slices.IndexFunc(nodes, func(n *store.Node) bool { return n.Id == s.NodeID }); own > 0 {
		nodes[0], nodes[own] = nodes[own], nodes[0]
	}
	return testable, nodes[:min(len(nodes), maxNodes)]
}

// ask sends a test request through the first node that takes it. If none does, the answer says nothing about the service.
func (s Source) ask(ctx context.Context, nodes []*store.Node, t test) (a diagnose.TestAnswer, telling bool) {
	switch {
	case t.side == newRoute: // Its certificate comes later.
		a = s.Inside(ctx, t.route.Route, t.revisions, firstPageTimeout)
	case t.route.IsGuarded():
		a = s.Inside(ctx, t.route.Route, t.revisions, diagnose.TestTimeout)
	default:
		for _, n := range nodes {
			a = s.Probe(ctx, n, t.route.Route, t.revisions)
			if a.Reached {
				break
			}
		}
	}
	return a, a.Reached || a.Loops
}

// FrontPages returns a function that sends one test request to each route of a service. It leaves out the routes that no node has
// taken a request for, and wakes no service that sleeps.
func (s Source) FrontPages(st *store.Store) func(ctx context.Context, serviceID string) []diagnose.TestAnswer {
	return func(ctx context.Context, serviceID string) (list []diagnose.TestAnswer) {
		var testable []route.Status
		var nodes []*store.Node
		st.View(func(tx store.ReadTx) {
			if VersionOf(tx, serviceID, anyTask).Tasks > 0 {
				testable, nodes = s.targets(tx, serviceID)
			}
		})
		for _, r := range testable {
			if a, telling := s.ask(ctx, nodes, test{route: r}); telling {
				list = append(list, a)
			}
		}
		return list
	}
}
