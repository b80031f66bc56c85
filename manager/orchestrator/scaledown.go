package orchestrator

import (
	"cmp"
	"slices"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/scheduler"
)

// What a slot is worth to its service. A scale-down removes the lowest first.
const (
	worthNothing  = iota // it has no task on a node that is up, or is locked out
	worthCutOff          // its task is behind a blocked tunnel
	worthStarting        // its task has a node, and does not serve yet
	worthLeaving         // its task serves, but has to leave its node
	worthServing
	worthFallback // it serves the version that the deploy in progress would roll back to
	worthData     // it has the files from when it was the only replica, even if their node is down
)

// scaleDown removes the slots that are too many: first those that do not serve, then so that the others are spread best.
func (p *pass) scaleDown() {
	var present []*slot
	for _, s := range p.slots {
		switch {
		case s.newest() == nil:
		case s.slot == 0:
			p.remove(s) // left over from another mode
		default:
			present = append(present, s)
		}
	}
	wanted := p.replicas()
	if len(present) <= wanted {
		return
	}
	replicas := make([]placement.Replica, len(present))
	for i, s := range present {
		replicas[i] = p.replicaOf(s)
	}
	p.valueHandovers(present, replicas, wanted)
	if p.rules().KeepsFallback && !p.rollsBack() {
		i := slotWith(present, p.servesLastGood)
		if i < 0 {
			i = slotWith(present, p.servesOld)
		}
		if i >= 0 {
			replicas[i].Worth = worthFallback
		}
	}
	p.valueData(replicas)
	req := cmp.Or(p.facts(p.svc.Spec).req, &scheduler.Requirements{})
	for _, i := range slices.Backward(placement.KeepOrder(req, replicas)[wanted:]) {
		p.remove(present[i])
	}
}

// valueData gives worthData to the slots that have it. No other slot could take over their anonymous volumes.
func (p *pass) valueData(replicas []placement.Replica) {
	for _, cp := range volumes.Open(p.view, nil).HoldingSinceSingle(p.svc) {
		for i := range replicas {
			if replicas[i].Slot == cp.SlotOf(p.svc) {
				replicas[i].Worth = worthData
			}
		}
	}
}

// valueHandovers lets the slots that a stop-first update has just taken down count as serving. Removing them first would leave their zone
// or node empty for good, to spare a moment. If they could be all that stays, the slots that serve still come first.
func (p *pass) valueHandovers(slots []*slot, replicas []placement.Replica, wanted int) {
	nodes := map[int]*scheduler.Node{} // by index of the slot
	for i, s := range slots {
		if !isUpdating(p.svc) || len(s.wanted) != 1 || replicas[i].Worth > worthStarting {
			continue
		}
		if s.wanted[0].Restarts.GetPredecessor() != api.Predecessor_SERVING || noRoom(s.wanted[0]) || p.isLockedOut(s) {
			continue
		}
		// A new task that has no node yet most likely gets that of the old one.
		for _, t := range s.tasks {
			if t.Live() && p.reachable(t) {
				nodes[i] = &p.node(p.view, t.NodeID).node
			}
		}
	}
	if len(nodes) >= wanted {
		return
	}
	for i, node := range nodes {
		replicas[i].Node = node
		replicas[i].Worth = worthServing
	}
}

// slotWith returns the index of the first slot that has a matching wanted task, or -1.
func slotWith(slots []*slot, matches func(*store.Task) bool) int {
	return slices.IndexFunc(slots, func(s *slot) bool { return slices.ContainsFunc(s.wanted, matches) })
}

// replicaOf describes a slot. One with several tasks counts on the node of the newest, where it will end up.
func (p *pass) replicaOf(s *slot) placement.Replica {
	replica := placement.Replica{Slot: s.slot, Worth: worthNothing}
	for _, t := range slices.Concat(s.leave, s.wanted) {
		if t.NodeID != "" && p.reachable(t) {
			replica.Node = &p.node(p.view, t.NodeID).node
			replica.Worth = worthStarting
		}
	}
	inReach := func(t *store.Task) bool { return p.serves(t) && !p.cutOff(t) }
	switch live := slices.Concat(s.leave, s.wanted); {
	case p.isLockedOut(s):
		replica.Worth = worthNothing
	case slices.ContainsFunc(live, p.cutOff) && !slices.ContainsFunc(live, inReach):
		replica.Worth = worthCutOff
	case slices.ContainsFunc(s.wanted, p.serves):
		replica.Worth = worthServing
	case slices.ContainsFunc(s.leave, p.serves):
		replica.Worth = worthLeaving
		if s.pulling { // it only waits for its update
			replica.Worth = worthServing
		}
	}
	return replica
}
