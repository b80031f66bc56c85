package answers

import (
	"context"
	"net"
	"slices"
	"sync"

	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/store"
)

// FrontPages returns a function that sends one test request to each route of a service, as a deploy would. It leaves out the routes
// that no node has taken a request for, and wakes no service that sleeps.
func (s Source) FrontPages(st *store.Store) func(ctx context.Context, serviceID string) []diagnose.TestAnswer {
	return func(ctx context.Context, serviceID string) []diagnose.TestAnswer {
		var round Round
		st.View(func(tx store.ReadTx) {
			if isAwake(tx, serviceID) {
				round = s.PlanRound(tx, serviceID)
			}
		})
		list := make([]diagnose.TestAnswer, len(round.Routes))
		var requests sync.WaitGroup
		for i, r := range round.Routes {
			requests.Go(func() { list[i] = askThroughAny(ctx, round.nodes, r) })
		}
		requests.Wait()
		return slices.DeleteFunc(list, func(a diagnose.TestAnswer) bool { return !a.Reached && !a.Loops })
	}
}

func isAwake(tx store.ReadTx, serviceID string) (awake bool) {
	tx.EachTaskOfService(serviceID, func(t store.TaskRef) bool {
		awake = Serves(tx, t)
		return !awake
	})
	return awake
}

func askThroughAny(ctx context.Context, nodes []*store.Node, r route.Route) (a diagnose.TestAnswer) {
	for _, n := range nodes {
		a = askThrough(ctx, n, r)
		if a.Reached {
			break
		}
	}
	return a
}

func askThrough(ctx context.Context, n *store.Node, r route.Route) diagnose.TestAnswer {
	address, _, err := net.SplitHostPort(n.RpcAddr)
	if err != nil {
		return diagnose.TestAnswer{}
	}
	return diagnose.SendTestRequest(ctx, new(net.Dialer).DialContext, address, r)
}
