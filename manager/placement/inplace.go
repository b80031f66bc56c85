package placement

import (
	"slices"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/store/updatestate"
	"skein/manager/volumes"
	"skein/manager/volumes/disks"
	"skein/runtime/reason"
	"skein/scheduler"
)

// InPlace answers whether a task of a service's current spec would find a node if an old task ended. It is valid as long as its view.
type InPlace struct {
	view      store.ReadTx
	svc       *store.Service
	placement *Placement // only for its cache of requirements
	catalog   *volumes.Catalog
	promised  map[string]bool // old tasks whose room belongs to their successors
}

// NewInPlace returns the answers for one service.
func NewInPlace(view store.ReadTx, svc *store.Service) *InPlace {
	return &InPlace{
		view:      view,
		svc:       svc,
		placement: &Placement{reqs: map[revision]*requirements{}},
		catalog:   volumes.Open(view, Fits),
		promised:  map[string]bool{},
	}
}

// Promise notes that old is being stopped for its successor, so that later answers do not count the same room again.
func (r *InPlace) Promise(old *store.Task) { r.promised[old.ID] = true }

// Fits reports whether the successor of old would fit into the room that old leaves.
func (r *InPlace) Fits(old *store.Task) bool {
	next := &store.Task{ServiceID: old.ServiceID, Slot: old.Slot, Revision: r.svc.Revision}
	if old.Slot == 0 {
		next.NodeID = old.NodeID
	}
	need := r.placement.requirements(r.view, next)
	local := localBinding(r.view, r.catalog, next)
	cluster := disks.PlaceOf(r.view, next)
	if need.err != nil || local.wait != "" || cluster.Wait.Why != "" {
		return false
	}
	nodes := []*store.Node{r.view.Node(old.NodeID)}
	if slices.Equal(cluster.Nodes, []string{old.NodeID}) {
		// The old task ties its cluster volumes to its node. When it has ended, they can follow the successor.
		nodes = disks.NodesAfterRelease(r.view, next)
	} else if cluster.Nodes != nil && !slices.Contains(cluster.Nodes, old.NodeID) {
		return false
	}
	return slices.ContainsFunc(nodes, func(node *store.Node) bool {
		if node == nil || node.Conditions().Actionable().PreventStarts() {
			return false
		}
		return r.fitsOn(node, &scheduler.Group{Service: r.svc.Id, Node: local.node, Req: need.Requirements}, old)
	})
}

// FitsBeside reports whether the successor of old has room on some node while old still runs.
func (r *InPlace) FitsBeside(old *store.Task) bool {
	group, _ := r.successorOf(old)
	return slices.ContainsFunc(r.view.Nodes(), func(node *store.Node) bool { return r.fitsOn(node, group, nil) })
}

// FitsElsewhere reports whether a fit node other than that of a replica's task can take its successor.
func (r *InPlace) FitsElsewhere(old *store.Task) (fits bool) {
	// The dispatcher asks too, and a volume's record that cannot be read must not end its loop.
	unreadable := store.Try(func() {
		group, bound := r.successorOf(old)
		members := (&separation{view: r.view}).otherMembers(r.svc, old.Slot)
		fits = bound.wait == "" && slices.ContainsFunc(r.view.Nodes(), func(node *store.Node) bool {
			isFree := node.Id != old.NodeID && members[node.Id] == 0
			return isFree && !node.Conditions().Unfit() && r.fitsOn(node, group, nil)
		})
	})
	return fits && unreadable == nil
}

// FitsAlone reports whether any slot would find a node for a revision if all tasks of the service were gone.
func (r *InPlace) FitsAlone(revision uint64) bool {
	need := r.placement.requirements(r.view, &store.Task{ServiceID: r.svc.Id, Revision: revision})
	if need.err != nil {
		return false
	}

	fitsWithin := func(bound binding) bool {
		group := &scheduler.Group{Service: r.svc.Id, Node: bound.node, Req: bound.narrow(need.Requirements)}
		isForeign := func(t store.TaskRef) bool { return t.ServiceID() != r.svc.Id }
		return bound.wait == "" && slices.ContainsFunc(r.view.Nodes(), func(node *store.Node) bool { return r.fitsAmong(node, group, isForeign) })
	}
	if r.svc.Spec.Mode.Global != nil {
		return fitsWithin(binding{})
	}

	// Slots differ only in where their data is.
	fits := false
	tried := map[binding]bool{}
	r.view.EachTaskOfService(r.svc.Id, func(t store.TaskRef) bool {
		bound := bindingOf(r.view, r.catalog, &store.Task{ServiceID: r.svc.Id, Slot: t.Slot(), Revision: revision})
		fits = !tried[bound] && fitsWithin(bound)
		tried[bound] = true
		return !fits
	})
	return fits
}

// successorOf returns what the successor of a task that still exists would ask for.
func (r *InPlace) successorOf(old *store.Task) (*scheduler.Group, binding) {
	next := &store.Task{ServiceID: old.ServiceID, Slot: old.Slot, Revision: r.svc.Revision}
	bound := bindingOf(r.view, r.catalog, next)
	group := &scheduler.Group{Service: r.svc.Id, Node: bound.node, Req: bound.narrow(r.requirements(r.svc.Id, r.svc.Revision))}
	if bound.shares.Exists() {
		group.Node = old.NodeID
	}
	return group, bound
}

// ByLimitOrPort reports whether old keeps its successor off its node by the limit of replicas or by a host port.
func (r *InPlace) ByLimitOrPort(old *store.Task) bool {
	need := r.requirements(r.svc.Id, r.svc.Revision)
	slotsOnly := &scheduler.Requirements{MaxPerNode: need.MaxPerNode, Ports: need.Ports}
	return !r.fitsOn(r.view.Node(old.NodeID), &scheduler.Group{Service: r.svc.Id, Req: slotsOnly}, nil)
}

// fitsOn asks a scheduler that knows one node, with all its tasks but without, which may be nil.
func (r *InPlace) fitsOn(node *store.Node, group *scheduler.Group, without *store.Task) bool {
	return r.fitsAmong(node, group, func(t store.TaskRef) bool { return without == nil || t.ID() != without.ID })
}

// fitsAmong is fitsOn with those of the node's tasks that stay.
func (r *InPlace) fitsAmong(node *store.Node, group *scheduler.Group, stays func(store.TaskRef) bool) bool {
	sched := scheduler.New()
	sched.SetNode(NodeOf(node))
	if competes(group.Req) {
		r.view.EachTaskOfNode(node.Id, func(t store.TaskRef) bool {
			if !t.Live() || !stays(t) {
				return true
			}
			if held := r.willHold(t); held != nil {
				sched.Hold(scheduler.Holding{Service: t.ServiceID(), Node: node.Id, Req: held, Meant: true})
			}
			return true
		})
	}
	return sched.Fits(group, sched.Number(node.Id))
}

// competes reports whether other tasks can keep a task off a node.
func competes(need *scheduler.Requirements) bool {
	return need.Reserve != (scheduler.Resources{}) || need.MaxPerNode > 0 || len(need.Ports)+len(need.Generic) > 0
}

// willHold returns what a live task, or the one that waits for its room, will hold on its node; nil for nothing.
func (r *InPlace) willHold(t store.TaskRef) *scheduler.Requirements {
	svc := r.view.Service(t.ServiceID())
	switch {
	case svc == nil, YieldsTo(r.view, svc, r.svc):
		return nil
	case r.promised[t.ID()], t.Desired() > api.TaskRunning && successorIsPending(r.view, t):
		return r.requirements(svc.Id, svc.Revision)
	case t.Desired() > api.TaskRunning:
		return nil
	}
	held := r.requirements(svc.Id, t.Revision())
	if svc.Id == r.svc.Id || len(held.Ports) == 0 {
		return held
	}
	// Two services that swap their host ports would wait for each other, so a port that its service has given up counts as free.
	wanted := r.requirements(svc.Id, svc.Revision).Ports
	kept := *held
	kept.Ports = slices.DeleteFunc(slices.Clone(held.Ports), func(port scheduler.Port) bool { return !slices.Contains(wanted, port) })
	return &kept
}

func (r *InPlace) requirements(serviceID string, number uint64) *scheduler.Requirements {
	return r.placement.requirements(r.view, &store.Task{ServiceID: serviceID, Revision: number}).Requirements
}

func successorIsPending(view store.ReadTx, t store.TaskRef) bool {
	next, ok := view.NewestTask(t.ServiceID(), t.Slot(), t.NodeID())
	return ok && next.State() < api.TaskAssigned && next.Desired() <= api.TaskRunning
}

// claimRank is lower for a pending task that replaces a serving one. That one may have been stopped to make room for it, so it goes before
// tasks that have waited longer.
func claimRank(t *store.Task) int {
	if t.Restarts.GetPredecessor() == api.Predecessor_SERVING {
		return 0
	}
	return 1
}

// suggestStopFirst adds the way out to the explanation of a task that waits only because it must start before the old one may stop.
func suggestStopFirst(view store.ReadTx, next *store.Task, why explanation) explanation {
	svc := view.Service(next.ServiceID)
	if svc == nil || next.Desired != api.TaskRunning || next.Restarts.GetPredecessor() != api.Predecessor_SERVING {
		return why
	}
	if updatestate.Read(view, svc.Id).DefaultOrder {
		return why // the orchestrator goes on stop-first by itself
	}
	room := NewInPlace(view, svc)
	for _, old := range view.TasksBySlot(svc.Id, next.Slot, next.NodeID) {
		running := serving.LastHeard.Task(view, old)
		if !running || !room.Fits(old) || room.ByLimitOrPort(old) {
			continue
		}
		why.text += `; it would fit in place of the old task: set "order: stop-first" in update_config`
		if lack := reason.Decode(why.code); lack.Code == reason.NoCPU || lack.Code == reason.NoMemory {
			lack.Name = old.ID
			why.code = lack.Encode()
		}
		break
	}
	return why
}
