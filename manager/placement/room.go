package placement

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/memberstate"
	"skein/manager/volumes"
	"skein/scheduler"
)

// This file keeps tasks off nodes that are short of memory, and new data off nearly full disks. It only narrows the choice, and only while
// each replica can still have a node of its own. So no task waits for it, and the spread is no worse.

// Room is what the nodes have left, by id. A node that is missing was not measured.
type Room map[string]NodeRoom

// NodeRoom is a coarse measurement of one node.
type NodeRoom struct {
	AvailableMemory int64
	ShortOfMemory   bool
	DiskNearlyFull  bool
}

// isClearlyMore reports whether a node has enough memory available to be preferred to a short one: over half as much again.
func isClearlyMore(available, ofShort int64) bool { return available > ofShort+ofShort/2 }

// NewWithRoom returns a controller that prefers nodes by the latest measurements. room may be nil.
func NewWithRoom(room func() Room) *Placement { return &Placement{room: room} }

// Assume has the controller go by fixed measurements. They never show the tasks that it places, so it counts those over all its passes.
func (p *Placement) Assume(room Room) {
	p.room = func() Room { return room }
	p.arrivals = arrivals{}
}

// arrivals counts by node the tasks that were given to it, and that its measurement does not show yet.
type arrivals map[string]int64

// countArrivals takes the nodes of a group's first tasks. A job gives its memory back, and a task that stays on its node takes over that
// of its predecessor, so neither counts.
func (s *separation) countArrivals(g *group, nodes []string) {
	if s.room == nil {
		return
	}
	if svc := s.view.Service(g.Service); svc == nil || svc.Job() {
		return
	}

	for i, node := range nodes {
		t := g.tasks[i]
		if memberstate.NodeOf(s.view.TasksBySlot(t.ServiceID, t.Slot, t.NodeID)) != node {
			s.arrivals[node]++
		}
	}
}

// scarceRoom returns the measurements, or nil if every node has room.
func (p *Placement) scarceRoom() Room {
	if p.room == nil {
		return nil
	}
	room := p.room()
	for _, node := range room {
		if node.ShortOfMemory || node.DiskNearlyFull {
			return room
		}
	}
	return nil
}

// roomWish is what some tasks look for.
type roomWish struct {
	suitable []string // the nodes that would take one
	replicas int      // how many of those must remain
	newData  bool
	// ties has the nodes that are not avoided for their memory: the tasks run there already, or their stack's data is there.
	ties map[string]bool
}

// avoided returns the nodes to keep off, in the form that group.avoid takes.
func (r Room) avoided(wish roomWish, arrived arrivals) map[string]int {
	avoided := map[string]int{}
	remaining := wish.suitable
	avoid := func(isWorse func(node string) bool) {
		better := slices.DeleteFunc(slices.Clone(remaining), isWorse)
		if len(better) < max(wish.replicas, 1) {
			return
		}
		for _, node := range remaining {
			if isWorse(node) {
				avoided[node] = 1
			}
		}
		remaining = better
	}

	if wish.newData {
		avoid(func(node string) bool { return r[node].DiskNearlyFull })
	}

	// The size of a new task is unknown, so it gets an equal share with those that came before it.
	share := func(node string) int64 { return r[node].AvailableMemory / (1 + arrived[node]) }

	var most int64
	for _, node := range remaining {
		most = max(most, share(node))
	}
	avoid(func(node string) bool {
		return r[node].ShortOfMemory && !wish.ties[node] && isClearlyMore(most, share(node))
	})
	return avoided
}

// preferRoom narrows a group that is tied to no node.
func (s *separation) preferRoom(g *group, svc *store.Service) {
	if s.room == nil || choosesOwnSpread(svc.Spec) || s.p.keepsFailingSomewhere(svc.Id) {
		return
	}
	// The plan has applied this rule already, with the measurements that its reader saw.
	first := g.tasks[0]
	if first.Restarts.GetAttempts() == 0 && plannedNodes(s.view, svc.Id)[first.Slot] != "" {
		return
	}
	// All tasks of a lost node would see the same measurements, and crowd the one node that had most room.
	ownNodes, isFailover := s.lastNodes(g)
	if isFailover {
		return
	}

	wish := roomWish{replicas: max(g.Count, adjusted.Replicas(s.view, svc)), ties: ownNodes}
	var together []*swarm.ServiceSpec
	if hasData(svc.Spec) {
		owners, own := s.ownersIn(svc), ownerOf(svc.Spec)
		if isSourceMountedByOthers(owners, own) {
			return // On one node they would write to the same files.
		}
		if g.shares.Exists() {
			together = owners[own]
			wish.replicas = 1
		}

		wish.newData = len(ownNodes) == 0
		for node := range s.locateData() {
			if own.stack != "" && s.data.load(node, own.stack).ofStack > 0 {
				wish.ties[node] = true
			}
		}
	}

	wish.suitable = s.nodesWithRoom(g, together)
	if avoided := s.room.avoided(wish, s.arrivals); len(avoided) > 0 {
		g.avoid(avoided, 0)
	}
}

// lastNodes returns the nodes on which the slots of a group have run last, or reports that one of them has to leave its node.
func (s *separation) lastNodes(g *group) (nodes map[string]bool, isFailover bool) {
	nodes = map[string]bool{}
	for _, t := range g.tasks {
		id := memberstate.NodeOf(s.view.TasksBySlot(t.ServiceID, t.Slot, ""))
		isNewSlot := id == "" && t.Restarts.GetAttempts() == 0 && t.Restarts.GetMoved() == 0
		if isNewSlot {
			continue
		}

		node := s.view.Node(id)
		if node == nil || stateOf(node) != scheduler.Ready || s.p.isUnfit(id) {
			return nil, true
		}
		nodes[id] = true
	}
	return nodes, false
}

// keepsFailingSomewhere reports whether a service may need another node than the preferred one to run at all.
func (p *Placement) keepsFailingSomewhere(serviceID string) bool {
	for _, failures := range p.failures[serviceID] {
		if len(failures) >= scheduler.TooManyFailures {
			return true
		}
	}
	return false
}

// levelledGroup returns what a rebalance may do with the running tasks of a service, so that it does not undo preferRoom.
func (p *Placement) levelledGroup(view store.ReadTx, svc *store.Service, req *scheduler.Requirements, tasks []*store.Task) scheduler.Group {
	g := &group{Group: scheduler.Group{Service: svc.Id, Req: req}, tasks: tasks}
	if len(tasks) > 0 {
		s := &separation{p: p, view: view, room: p.scarceRoom()}
		_ = store.Try(func() { s.preferRoom(g, svc) }) // A record that cannot be read leaves the group as it is.
	}
	return g.Group
}

// Destinations counts by node where further replicas of a service would go now.
func Destinations(view store.ReadTx, room Room, serviceID string, added int) map[string]int {
	svc := view.Service(serviceID)
	if svc == nil {
		return nil
	}
	p := New()
	p.Assume(room)
	p.reset(view)

	next := &store.Task{ServiceID: svc.Id, Revision: svc.Revision}
	view.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.Desired() < api.TaskRemove {
			next.Slot = t.Slot() + 1
		}
		return true
	})
	catalog := volumes.Open(view, Fits)
	g := p.newGroup(view, next, bindingOf(view, catalog, next))
	g.tasks = []*store.Task{next}

	// The preferences go by all replicas, which the spec does not have yet.
	g.Count = adjusted.Replicas(view, svc) + added
	homes := groupHomes{view: view, catalog: catalog}
	homes.pin(g)
	p.newSeparation(view, nil, time.Time{}).narrow(g) // The time matters only for a slot that has run.
	if g.err != nil {
		return nil
	}

	g.Count = added
	counts := map[string]int{}
	for _, node := range p.sched.Place(&g.Group) {
		counts[node]++
	}
	return counts
}
