package answers

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"skein/manager/api/route"
	"skein/manager/feature/routes"
	"skein/manager/store"
)

const (
	// roundSize requests go to a route at a time. One good round of the old version and two bad ones of the new satisfy DeployRule.
	roundSize = 6
	// maxNodes are tried for one request.
	maxNodes = 3
)

// Outcome is how a test request has ended.
type Outcome int

// The outcomes.
const (
	Unreached Outcome = iota // the node's proxy did not take the request, which says nothing about the service
	Answered
	Failed // a status of 500 or above, or no answer in time
)

// Source is where answers come from. The zero value has none.
type Source struct {
	// Traffic must not be called inside a view of the store.
	Traffic func(serviceID string) route.Traffic
	// Comparing tells the proxies to eject no task of the new version for the next seconds. It may be nil.
	Comparing func(serviceID string, oldRevisions []uint64)
	// Probe sends one test request through the proxy of a node.
	Probe func(context.Context, *store.Node, route.Route) Outcome
	// NodeID is the manager's own node. It is tried first, because no firewall lies in between.
	NodeID string
}

// ProbeHTTP is the Probe of a real cluster. It sends the request that "skein why" sends.
func ProbeHTTP(ctx context.Context, n *store.Node, r route.Route) Outcome {
	switch a := askThrough(ctx, n, r); {
	case !a.Reached:
		return Unreached
	case a.Status == 0 || a.Status >= http.StatusInternalServerError:
		return Failed
	}
	return Answered
}

// Round is a set of test requests.
type Round struct {
	Routes []route.Route
	nodes  []*store.Node
}

// PlanRound returns the test requests that a service may get. The round has no routes if there are none.
func (s Source) PlanRound(tx store.ReadTx, serviceID string) Round {
	testable, nodes := routes.TestTargets(tx, serviceID)
	if s.Probe == nil || len(nodes) == 0 {
		return Round{}
	}
	if own := slices.IndexFunc(nodes, func(n *store.Node) bool { return n.Id == s.NodeID }); own > 0 {
		nodes[0], nodes[own] = nodes[own], nodes[0]
	}
	return Round{Routes: testable, nodes: nodes[:min(len(nodes), maxNodes)]}
}

// Send sends the requests of a round all at once, and returns their counts by the name of the route.
func (s Source) Send(ctx context.Context, round Round) map[string]Count {
	counts := map[string]Count{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, r := range slices.Repeat(round.Routes, roundSize) {
		requests.Go(func() {
			count := s.sendOne(ctx, round.nodes, r)
			mu.Lock()
			defer mu.Unlock()
			if count.Requests > 0 {
				counts[r.String()] = counts[r.String()].plus(count)
			}
		})
	}
	requests.Wait()
	return counts
}

func (s Source) sendOne(ctx context.Context, nodes []*store.Node, r route.Route) Count {
	for _, n := range nodes {
		switch s.Probe(ctx, n, r) {
		case Answered:
			return Count{Requests: 1}
		case Failed:
			return Count{Requests: 1, Failed: 1}
		}
	}
	return Count{}
}
