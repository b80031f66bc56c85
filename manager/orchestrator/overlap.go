package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/headroom"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// This file owns one rule: an overlap that the planner has chosen for a service without a route happens only where the node has the
// memory for it. Elsewhere that slot stops first. Such a new task is created at READY, since its node is not known yet. Nothing else is
// stored: each pass asks again, so the task starts as soon as there is room.

// measurePoll is how often a slot looks whether its node has been measured. That takes a few milliseconds, and changes no key.
const measurePoll = 50 * time.Millisecond

// hasOptionalOverlap reports whether start-first is the planner's choice, and visitors would not notice stop-first.
func (v *serviceView) hasOptionalOverlap() bool {
	return !v.facts(v.svc.Spec).isRouted && v.rules().OptionalOverlap
}

// OverlapNeedsMemory reports whether measured memory decides if the updates of a service start first.
func OverlapNeedsMemory(view store.ReadTx, svc *store.Service) bool {
	v := newCache().viewOf(view, svc, time.Now())

	// A canary runs both versions in any case.
	return StartsFirst(view, svc) && v.hasOptionalOverlap() && v.facts(svc.Spec).canary == nil
}

// rivals returns the tasks of a slot beside which its task of a generation may start only if there is memory for both.
func (p *pass) rivals(s *slot, generation uint32) (rivals []*store.Task) {
	if p.o.gauge == nil {
		return nil
	}

	for _, t := range s.tasks {
		// A task that moves would free memory on the node that it leaves, where its successor does not need it.
		isReplaced := t.Generation < generation && slices.Contains(s.wanted, t)
		if t.Live() && p.reachable(t) && (isReplaced || s.isStopping(t)) {
			rivals = append(rivals, t)
		}
	}

	if len(rivals) == 0 || !p.hasOptionalOverlap() || p.order() != swarm.UpdateOrderStartFirst {
		return nil
	}
	return rivals
}

// mayOverlap reports whether next may start while other tasks of its slot run or are still stopping. If its node has no room for that, the
// slot goes on stop-first.
func (p *pass) mayOverlap(s *slot, next *store.Task) bool {
	rivals := p.rivals(s, next.Generation)
	if len(rivals) == 0 {
		return true
	}
	if !next.Live() {
		return false // If reservations keep it off all nodes, mayGiveWay decides.
	}
	if p.rolling() && !p.clean(next) {
		return false // The spec has moved on, perhaps because this version is bad. The slot's turn will come.
	}

	if !p.isMeasured(next, rivals) {
		s.wakeAt(p.now + int64(measurePoll))
		return false
	}
	if p.budgetOf(next.NodeID).Take(headroom.Tenant{ID: next.ID, Size: p.o.gauge.TaskSize(p.svc.Id)}) {
		return true
	}

	s.wakeAt(p.now + int64(roomPoll))
	p.stopFirst(s, next, rivals)
	return false
}

// isMeasured reports whether the node of next was asked lately, and those of its rivals, which show how large it will be. The gauge
// gives up on a node after a few seconds, which then counts as full.
func (p *pass) isMeasured(next *store.Task, rivals []*store.Task) bool {
	// A bound that moved with the clock could outrun each measurement on a leader that is overloaded.
	oldest := time.Unix(0, min(next.Updated, p.now)).Add(-headroom.FreshFor)

	isMeasured := true
	for _, t := range append([]*store.Task{next}, rivals...) {
		// No early return: asking is what has a node measured.
		if p.o.gauge.Latest(t.NodeID).At.Before(oldest) {
			isMeasured = false
		}
	}
	return isMeasured
}

func (p *pass) budgetOf(node string) *headroom.Budget {
	if p.o.budgets[node] == nil {
		tenants := headroom.TenantsOf(p.view, node, p.o.gauge.TaskSize)
		p.o.budgets[node] = headroom.NewBudget(p.o.gauge.Latest(node).Reading, tenants)
	}
	return p.o.budgets[node]
}

// stopFirst stops the tasks that keep next from starting, as soon as a stop-first update would.
func (p *pass) stopFirst(s *slot, next *store.Task, rivals []*store.Task) {
	for _, old := range rivals {
		switch {
		case s.isStopping(old) || s.ending[next] || !p.clean(next):
		case p.paused:
			p.shutdown(s, next) // What runs stays, so the new task would wait for nothing.
		case p.serves(old) && p.awaitsOtherSlots(s, old):
			s.blocked = true
		case p.mayStop(s, old, next, swarm.UpdateOrderStopFirst):
			p.shutdown(s, old)
		}
	}
	p.out.cut()
}

// awaitsOtherSlots reports whether a serving task goes on until the new tasks of other slots have come further.
func (p *pass) awaitsOtherSlots(s *slot, old *store.Task) bool {
	if p.sum.needsRoom > 0 {
		return false // That slot may be waiting for a reservation that this one holds twice.
	}

	// The batches of a start-first deploy grow, because they cost no capacity. These stops do.
	if limit := configOf(p.svc).Parallelism; limit > 0 && uint64(p.sum.down) >= limit {
		return true
	}

	// The fallback waits for a new task to pass its monitor time. If no other slot has one that still can, it would wait for ever.
	watchedElsewhere := p.sum.watched
	if p.sum.shares[s.place].watched {
		watchedElsewhere--
	}
	return watchedElsewhere+p.sum.passed > 0 && p.isFallback(s, old)
}

// orderInForce returns the order of a spec, unless Skein has chosen start-first for replicas that have since been scaled down to one.
func (v *serviceView) orderInForce(ofSpec swarm.UpdateOrder) swarm.UpdateOrder {
	if ofSpec != swarm.UpdateOrderStartFirst || !v.hasOptionalOverlap() {
		return ofSpec
	}
	if adjusted.ReplicasOf(v.view, v.svc.Id, v.svc.Spec) < 2 {
		return swarm.UpdateOrderStopFirst
	}
	return ofSpec
}

// ExcludesNeighbours reports whether a new task may be unable to run on the node of the old one.
func ExcludesNeighbours(spec *swarm.ServiceSpec) bool {
	if placement := spec.TaskTemplate.Placement; placement != nil && placement.MaxReplicas > 0 {
		return true
	}

	isHostPort := func(p swarm.PortConfig) bool {
		return p.PublishMode == swarm.PortConfigPublishModeHost && p.PublishedPort != 0
	}
	if spec.EndpointSpec != nil && slices.ContainsFunc(spec.EndpointSpec.Ports, isHostPort) {
		return true
	}

	isHostNetwork := func(n swarm.NetworkAttachmentConfig) bool { return n.Target == store.NetworkHost }
	return slices.ContainsFunc(spec.TaskTemplate.Networks, isHostNetwork)
}
