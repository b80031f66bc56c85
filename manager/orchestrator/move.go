package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/scheduler"
)

// A running task whose node is drained keeps running until its successor is ready elsewhere, or, with the order start-first, runs. Only so
// many slots of a service are on their way at once.

const (
	// movePatience is how long a slot whose new task is not placed yet, or fails before it runs, holds up the others. Then
	// its task is ended all the same: a drained node ends with no tasks.
	movePatience = 30 * time.Second
	// moveLimit bounds the wait for a new task that is being prepared.
	moveLimit = 10 * time.Minute
	// defaultMoves is the share of its slots, one in so many, that a service without update settings moves at once.
	defaultMoves = 4
)

// shallLeave reports whether a task runs where it shall not stay.
func (v *serviceView) shallLeave(t *store.Task) bool {
	if t.NodeID == "" || t.State != api.TaskRunning {
		return false
	}

	n := v.node(v.view, t.NodeID)
	if n == nil {
		return false
	}

	if n.node.State == scheduler.Drained {
		return v.movesGently(t, n)
	}
	return n.node.State == scheduler.Ready && v.asked(t)
}

// asked reports whether the task is to be replaced elsewhere to level the nodes, or because nobody reaches it. Such a task waits for
// its successor, however long that takes, unless endsMoveInPlace says otherwise.
func (v *serviceView) asked(t *store.Task) bool {
	if t.Slot == 0 || v.svc.Job() {
		return false
	}
	return (v.view.TaskExtra(t.ID).GetMoving() || v.leavesBlockedNode(t)) && conditionAllows(v.svc, t)
}

// movesGently: what runs on a drained node is replaced before it ends, unless nothing could replace it or all shall go at once.
func (v *serviceView) movesGently(t *store.Task, n *knownNode) bool {
	isRunningReplica := t.State == api.TaskRunning && t.Slot != 0 && !v.svc.Job()
	if !isRunningReplica || n.downSince() != 0 {
		return false
	}

	return v.movesAtOnce(n) > 0 && conditionAllows(v.svc, t)
}

// drained reports whether a task is on a node that was ordered to give up its tasks.
func (v *serviceView) drained(t *store.Task) bool {
	n := v.node(v.view, t.NodeID)
	return n != nil && n.node.State == scheduler.Drained
}

// movesAtOnce is how many slots of the service may be on their way off the node; 0 is all of them.
func (v *serviceView) movesAtOnce(n *knownNode) int {
	if v.isMember {
		return max(1, v.replicas()) // all successors are prepared, and the set decides when a member stops
	}
	if set := cmp.Or(n.opts.drainParallelism, v.opts.drainParallelism, v.clusterOptions().drainParallelism); set != nil {
		return *set
	}
	if c := v.svc.Spec.UpdateConfig; c != nil {
		return int(min(c.Parallelism, 1<<31))
	}
	return max(1, v.replicas()/defaultMoves)
}

// mustWait: a task of the slot still runs on the node it leaves, and the new one must not run beside it.
func (p *pass) mustWait(s *slot) bool {
	for _, t := range s.leave {
		if !s.ending[t] {
			return s.pulling || p.moveOrder(t) == swarm.UpdateOrderStopFirst
		}
	}
	return false
}

// moveSlots brings the slots on that are on their way, and begins with others as far as the budget goes.
func (p *pass) moveSlots() {
	for _, s := range p.slots {
		sh := p.sum.shares[s.place]
		sh.leave, sh.moving = p.move(s)
		p.sum.set(s.place, sh)
	}
	for p.sum.leaving > 0 {
		if p.full() {
			return
		}
		at, ok := p.sum.leave.next(func(at place) bool { return p.sum.shares[at].leave })
		if !ok {
			return
		}
		s := p.at(at)
		if !p.mayMove(s) {
			p.sum.leave.add(at)
			return
		}
		if len(s.leave) == 0 {
			continue // its turn was noted before it changed; the key of that change is on its way
		}
		inherited := p.inherit(p.replaced(s))
		if inherited == nil {
			inherited = &api.Restarts{}
		}
		inherited.Moved = p.now
		p.create(s, 0, inherited)
		p.out.cut()
		sh := p.sum.shares[at]
		sh.leave, sh.moving = false, true
		p.sum.set(at, sh)
	}
}

// mayMove asks the budget. Slots that a rolling update has taken down count, too, but an update that does not come to an end does not
// hold a drain up for ever.
func (p *pass) mayMove(s *slot) bool {
	for _, t := range s.leave {
		n := p.node(p.view, t.NodeID)
		if n == nil {
			continue
		}
		if p.leavesBlockedNode(t) && p.moveOrder(t) == swarm.UpdateOrderStartFirst {
			return true // it serves no other node, so its move takes nothing from the service
		}
		busy := p.sum.moving
		if until := n.rec.Meta.GetUpdated() + int64(movePatience); isUpdating(p.svc) && until > p.now && !p.isMisfit() {
			busy += p.sum.busy
			p.wakeAt(until)
		}
		limit := p.movesAtOnce(n)
		if limit == 0 { // of a node that is drained all go at once; who is only asked to move has time
			limit = max(1, p.replicas()/defaultMoves)
		}
		return busy < limit
	}
	return true
}

// move brings one slot on. It reports whether the slot waits for its turn, and whether it is on its way.
func (p *pass) move(s *slot) (waits, moving bool) {
	if s.state.isSetAside() {
		return false, false
	}
	p.leaveOne(s)
	if p.cannotMove(s) {
		if p.drained(s.leave[0]) && !p.heldBySet(s.leave[0]) {
			p.shutdown(s, s.leave...) // a drained node ends with no tasks
			p.out.cut()
		}
		return false, false
	}
	if len(s.wanted) == 0 {
		return len(s.leave) > 0 && len(s.lost) == 0, len(s.lost) > 0 && p.onItsWay(s, s.lost[len(s.lost)-1])
	}
	next := s.wanted[len(s.wanted)-1]
	if s.pulling && p.standsStill() { // what runs stays, and the next task would wait for nothing
		p.shutdown(s, next)
		s.wanted, s.leave = s.leave, nil
		p.renewState(s)
		p.out.cut()
		return false, false
	}
	if len(s.leave) > 0 && p.mayLeave(s, s.leave[0], next) {
		p.shutdown(s, s.leave...)
		p.out.cut()
	}
	return false, !s.pulling && next.State < api.TaskRunning && p.onItsWay(s, next)
}

// mayLeave reports whether a task that goes on until its successor can take over is stopped now.
func (p *pass) mayLeave(s *slot, old, next *store.Task) bool {
	if p.drained(old) && (p.serves(next) || !p.onItsWay(s, next)) {
		return p.serves(next) || !p.heldBySet(old) // a drain is an order, which only a member set delays
	}
	if noRoom(next) && p.asked(old) && p.clean(old) {
		return p.endsMoveInPlace(s, old, next)
	}
	if !p.mustWait(s) {
		return p.mayStop(s, old, next, swarm.UpdateOrderStartFirst)
	}
	if s.pulling && (p.prepared(next) || noRoom(next)) && p.othersDown(s, next) {
		return false
	}
	return p.mayStop(s, old, next, swarm.UpdateOrderStopFirst)
}

// endsMoveInPlace reports whether a task that a rebalance has marked gives its own room to a successor that finds no other. A mark cannot
// be taken back, so only that ends the move. It must cost no outage, so all other replicas have to serve, and a single one waits on.
func (p *pass) endsMoveInPlace(s *slot, old, next *store.Task) bool {
	if !p.view.TaskExtra(old.ID).GetMoving() || p.replicas() < 2 || p.onItsWay(s, next) {
		return false
	}

	s.wakeAt(p.now + int64(roomPoll)) // What happens in other slots does not touch this one.
	return p.allReplicasServe() && p.takeRoomOf(s, old)
}

// allReplicasServe reads all tasks, since the summary knows who serves only during an update. It is false once this pass has stopped one.
func (p *pass) allReplicasServe() bool {
	if slices.ContainsFunc(p.slots, func(s *slot) bool { return len(s.ending) > 0 }) {
		return false
	}

	serving := map[uint64]bool{}
	for _, t := range p.view.TasksByService(p.svc.Id) {
		if p.serves(t) {
			serving[t.Slot] = true
		}
	}
	return len(serving) >= p.replicas()
}

// cannotMove reports whether the slot's next task failed elsewhere as often as the restart policy allows.
func (p *pass) cannotMove(s *slot) bool {
	last := s.newest()
	leavesWithoutSuccessor := len(s.leave) > 0 && len(s.wanted) == 0 && len(s.lost) == 0
	return leavesWithoutSuccessor && ownEnd(p.svc, last) && !p.mayReplace(last)
}

// movesBeside: the slot's only other task waits to take over.
func (p *pass) movesBeside(s *slot) bool {
	return len(s.wanted) == 1 && len(s.leave) == 0 && s.wanted[0].Desired < api.TaskRunning && s.wanted[0].Restarts.GetMoved() != 0 &&
		s.wanted[0].Generation > s.lost[len(s.lost)-1].Generation
}

// leaveOne: of several that run side by side for a moment, start-first, one is enough to wait for its successor.
func (p *pass) leaveOne(s *slot) {
	if len(s.leave) < 2 {
		return
	}
	keep := len(s.leave) - 1
	for i, t := range s.leave {
		if p.clean(t) {
			keep = i
		}
	}
	for i, t := range s.leave {
		if i != keep {
			p.shutdown(s, t)
		}
	}
	s.leave = s.leave[keep : keep+1]
	p.renewState(s)
}

// onItsWay reports whether the slot's next task is still worth waiting for.
func (p *pass) onItsWay(s *slot, next *store.Task) bool {
	began := next.Restarts.GetMoved()
	if began == 0 && len(s.leave) > 0 {
		began = next.Created // an update made it before the drain began
	}
	if began == 0 {
		return false
	}
	if noRoom(next) && (len(s.leave) == 0 || !p.asked(s.leave[0])) {
		return false // no node fits, and the drain would seem to hang
	}
	until := began + int64(movePatience)
	if next.State >= api.TaskAssigned && !next.State.Terminal() {
		until = began + int64(moveLimit)
	}
	if p.now >= until {
		return false
	}
	s.wakeAt(until)
	return true
}
