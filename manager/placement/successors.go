package placement

import (
	"cmp"
	"errors"

	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/volumes"
	"skein/scheduler"
)

// Successors answers whether the tasks of a lost node would be placed again. It is valid as long as its view.
type Successors struct {
	placement *Placement // its scheduler has the nodes, and none of their tasks
}

// Prospect is what placement would do with the successor of a task whose node is lost.
type Prospect struct {
	// Tied is set if it must run on the lost node, because of Volume or else of its volume group.
	Tied   bool
	Volume string
	// Refusal says why no other node would take it, even an empty one.
	Refusal string
	// Contested is set if it may find no room, depending on where the lost node's other tasks go and on what it may preempt.
	Contested bool
}

// NewSuccessors returns the answers for one view.
func NewSuccessors(view store.ReadTx) *Successors {
	p := &Placement{sched: scheduler.New(), reqs: map[revision]*requirements{}}
	for _, n := range view.Nodes() {
		p.sched.SetNode(NodeOf(n))
	}
	return &Successors{placement: p}
}

// Of returns the prospect of a replica. after is the view of NewSuccessors, but with the replica's node marked down.
func (s *Successors) Of(after store.ReadTx, old *store.Task) Prospect {
	// The lost node must not be among the reasons of a refusal.
	sched := s.placement.sched
	lost, _ := sched.Node(old.NodeID)
	sched.RemoveNode(old.NodeID)
	defer sched.SetNode(lost)

	g := s.groupOf(after, old)
	if g.Node == old.NodeID {
		return Prospect{Tied: true, Volume: g.home}
	}
	if g.err != nil {
		return Prospect{Refusal: g.err.Error()}
	}

	hasCandidate := false
	for _, n := range after.Nodes() {
		canStart := n.Id != old.NodeID && !n.Conditions().Actionable().PreventStarts()
		if !canStart || !sched.Fits(&g.Group, sched.Number(n.Id)) {
			continue
		}
		if !competes(g.Req) || s.hasRoomForAll(after, n, g, old.NodeID) {
			return Prospect{}
		}
		hasCandidate = true
	}
	if hasCandidate {
		return Prospect{Contested: true}
	}
	return Prospect{Refusal: cmp.Or(g.explain(sched.Refusals(&g.Group)).text, "no suitable node")}
}

// groupOf returns the successor of a task as schedule would offer it to the scheduler, without mere preferences.
func (s *Successors) groupOf(view store.ReadTx, old *store.Task) *group {
	svc := view.Service(old.ServiceID)
	next := &store.Task{ServiceID: svc.Id, Slot: old.Slot, Revision: svc.Revision}
	catalog := volumes.Open(view, Fits)
	bound := bindingOf(view, catalog, next)
	need := s.placement.requirements(view, next)

	g := &group{tasks: []*store.Task{next}, err: need.err, bound: bound, home: bound.volume, shares: bound.shares}
	g.Group = scheduler.Group{Service: svc.Id, Count: 1, Node: bound.node, Req: bound.narrow(need.Requirements)}
	if bound.wait != "" {
		g.err = errors.New(bound.wait)
	}

	homes := groupHomes{view: view, catalog: catalog}
	homes.pin(g)
	if memberstate.IsMember(svc) {
		apart := separation{p: s.placement, view: view}
		apart.narrow(g)
	}
	return g
}

// hasRoomForAll reports whether a node takes a task of the group even if it first gets the lost node's tasks of all other services.
func (s *Successors) hasRoomForAll(view store.ReadTx, n *store.Node, g *group, lostID string) bool {
	sched := scheduler.New()
	sched.SetNode(NodeOf(n))
	hold := func(t store.TaskRef) bool {
		if t.Live() && t.ServiceID() != g.Service {
			need := s.placement.requirements(view, &store.Task{ServiceID: t.ServiceID(), Revision: t.Revision()})
			sched.Hold(scheduler.Holding{Service: t.ServiceID(), Node: n.Id, Req: need.Requirements, Meant: true})
		}
		return true
	}

	view.EachTaskOfNode(n.Id, hold)
	view.EachTaskOfNode(lostID, hold)
	return sched.Fits(&g.Group, sched.Number(n.Id))
}
