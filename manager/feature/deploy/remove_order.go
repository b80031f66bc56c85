package deploy

import (
	"context"
	"slices"
	"time"

	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/dependson"
)

// This file has a removal take dependants first. A service keeps its name and address until the tasks that depend on it have ended.

// dependantsWait bounds the waits of one removal together. After it, all that is left goes at once.
const dependantsWait = time.Minute

// removalRound is the services that go together.
type removalRound struct {
	services   []*store.Service
	dependants []*store.Service // those of them that the next round waits for
	last       bool             // no service stays, so the other objects go too
}

// nextRound returns the services that no other one depends on, or all if the order no longer holds.
func (r Removal) nextRound(tx store.ReadTx, ordered bool) removalRound {
	var graph dependson.Graph
	if ordered {
		graph = dependson.Of(tx, r.Stack)
	}
	var services []*store.Service
	if r.Stack != "" { // Otherwise everything that is in no stack would match.
		services = ledger.ServicesAndOneOffs(tx, r.Stack)
	}
	needed := graph.NeededBy(services)
	round := removalRound{last: true}
	for _, svc := range services {
		if needed[svc.Name] {
			round.last = false
			continue
		}
		round.services = append(round.services, svc)
		if len(graph[svc.Name]) > 0 {
			round.dependants = append(round.dependants, svc)
		}
	}
	return round
}

func (r removalRound) takes(objectID string) bool {
	return r.last || slices.ContainsFunc(r.services, func(svc *store.Service) bool { return svc.Id == objectID })
}

// awaitDependants returns when their tasks have ended, or ctx has.
func (r removalRound) awaitDependants(ctx context.Context, state *store.Store) {
	ended := func(tx store.ReadTx) bool {
		return !slices.ContainsFunc(r.dependants, func(svc *store.Service) bool {
			return ledger.LiveTasks(tx, svc) > 0
		})
	}
	_ = feature.Await(ctx, state, ended, store.KindTask, store.KindNode) // The removal goes on either way.
}
