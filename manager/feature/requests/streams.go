package requests

import (
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/api/requestspb"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/runtime/errkind"
)

// streamsTimeout is for all nodes together. It is short because "skein why" waits, and the counts only lead to advice.
const streamsTimeout = 2 * time.Second

// streamCensus is what the store says before the nodes are asked for the streams of a service.
type streamCensus struct {
	serviceID     string
	readyTasks    []*store.Task
	nodes         []*store.Node
	clusterLabels map[string]string
}

func (s server) countStreams(ctx context.Context, r feature.Request) (requestspb.Streams, error) {
	scope := &query{stacks: r.Query["stack"], onlyStacks: r.Query.Get("only-stacks") == "true"}
	census := streamCensus{serviceID: r.Query.Get("service")}

	var isFound, startsFirst bool
	err := s.Store.View(func(tx store.ReadTx) {
		svc := tx.Service(census.serviceID)
		isFound = svc != nil && scope.isInScope(svc)
		if !isFound {
			return
		}

		census.readyTasks = readyTasks(tx, svc)
		census.nodes = tx.Nodes()
		census.clusterLabels = store.ClusterLabels(tx)
		startsFirst = restartStartsFirst(tx, svc, census.readyTasks)
	})
	if err != nil {
		return requestspb.Streams{}, err
	}
	if !isFound {
		return requestspb.Streams{}, errkind.NotFound("no service that you may deploy has the id %.200q", census.serviceID)
	}

	streams := census.take(ctx, s.askNode)
	streams.StartsFirst = startsFirst
	return streams, nil
}

func readyTasks(tx store.ReadTx, svc *store.Service) (ready []*store.Task) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if serving.Staying.Ref(tx, t) {
			ready = append(ready, t.Task())
		}
		return true
	})
	return ready
}

// restartStartsFirst also asks for room. Without it, a start-first update stops the old task first, or waits.
func restartStartsFirst(tx store.ReadTx, svc *store.Service, tasks []*store.Task) bool {
	if !orchestrator.StartsFirst(tx, svc) {
		return false
	}

	room := placement.NewInPlace(tx, svc)
	return !slices.ContainsFunc(tasks, func(t *store.Task) bool { return !room.FitsBeside(t) })
}

// take adds up the counts of all nodes.
func (c streamCensus) take(ctx context.Context, ask askFunc) requestspb.Streams {
	ctx, cancel := context.WithTimeout(ctx, streamsTimeout)
	defer cancel()

	streams := requestspb.Streams{ByTask: map[string]int{}}
	for _, t := range c.readyTasks {
		streams.ByTask[t.ID] = 0
	}

	var mu sync.Mutex
	eachNode(where(c.nodes, c.mayHaveStreams), func(n *store.Node) {
		reply, err := ask(ctx, n, &requestspb.Query{ServiceIds: []string{c.serviceID}, CountStreams: true})

		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			streams.Uncounted = append(streams.Uncounted, safeText(n.Hostname))
			return
		}
		for _, t := range c.readyTasks {
			streams.ByTask[t.ID] += int(reply.OpenStreams.GetByTask()[t.ID])
		}
	})

	slices.Sort(streams.Uncounted)
	return streams
}

// mayHaveStreams is false for a node that is down, since streams end with their node's daemon, and for one that serves no routes.
func (c streamCensus) mayHaveStreams(n *store.Node) bool {
	return n.Status.GetState() != "down" && !route.Excluded(n.Labels, c.clusterLabels)
}
