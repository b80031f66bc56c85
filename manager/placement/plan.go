package placement

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/load"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/serving"
	"skein/manager/volumes"
	"skein/scheduler"
)

// LabelRebalance on a service says when its tasks may move to level the nodes: "off" never, "on" when that is asked for, also with one
// replica, "join" also by itself when nodes join. On the cluster it speaks for services that say nothing.
const LabelRebalance = "skein.rebalance"

// maxMoves bounds the moves of one service in one plan.
const maxMoves = 1000

// Move is a task that would be better placed elsewhere, and where it would go today.
type Move struct {
	Task *store.Task
	To   string
}

// Plan lists the moves that level services out, all of them or one by its id. It is made from the store and room alone; once its moves are done, the
// next one is empty. A service with moves on the way, with an update on the way, or with volumes that live on its nodes is left alone.
func Plan(view store.ReadTx, room Room, service string) []Move {
	p := New()
	p.Assume(room)
	moves, _ := p.plan(view, service)
	return moves
}

// plan also returns, for each service that it has looked at, why that was left alone, or "".
func (p *Placement) plan(view store.ReadTx, service string) (moves []Move, reasons map[string]endpoint.StayReason) {
	p.reset(view)
	reasons = map[string]endpoint.StayReason{}
	for _, svc := range view.Services() {
		if service == "" || svc.Id == service {
			more, why, _ := p.level(view, svc)
			moves = append(moves, more...)
			reasons[svc.Id] = why
		}
	}
	return moves, reasons
}

// whySpecStays returns what in the spec of a service keeps its tasks from being moved, "" if nothing does.
func whySpecStays(svc *store.Service) endpoint.StayReason {
	label := svc.Spec.Labels[LabelRebalance]
	replicated := svc.Spec.Mode.Replicated
	_, most := load.Bounds(svc.Spec)
	mayScaleUp := load.Autoscaled(svc.Spec) && most > 1

	switch {
	case memberstate.IsMember(svc):
		return endpoint.StaysMember // A move would run the member twice.
	case len(store.HomeVolumes(svc, svc.Revision)) > 0:
		return endpoint.StaysWithData
	case svc.Spec.Labels[store.LabelVolumeGroup] != "":
		return endpoint.StaysInGroup
	case label == "off", replicated == nil, replicated.Replicas == nil:
		return endpoint.StaysOff
	case strategyOf(svc) != scheduler.Spread:
		return endpoint.StaysPacked
	case *replicated.Replicas <= 1 && label == "" && !mayScaleUp:
		return endpoint.StaysSingle // It might not bear two tasks side by side, so it moves only if it says so.
	}
	return ""
}

// whyStays is whySpecStays with the data that nodes have reported. That comes before any label, whose change would not move it.
func whyStays(view store.ReadTx, svc *store.Service) endpoint.StayReason {
	why := whySpecStays(svc)
	if why == endpoint.StaysMember || why == endpoint.StaysWithData {
		return why
	}

	err := store.Try(func() {
		switch catalog := volumes.Open(view, nil); {
		case !catalog.HasData(svc):
		case catalog.WritesData(svc.Spec):
			why = endpoint.StaysWithData
		case why != endpoint.StaysInGroup:
			why = endpoint.StaysWithCache
		}
	})
	if err != nil {
		return endpoint.StaysWithData // Its volumes cannot be read.
	}
	return why
}

// level lists the moves of one service, or says why it is left alone. It holds the moves in the mirror as if they were done. A service
// that is busy can be levelled later.
func (p *Placement) level(view store.ReadTx, svc *store.Service) (moves []Move, _ endpoint.StayReason, busy bool) {
	if why := whyStays(view, svc); why != "" {
		return nil, why, false
	}
	if state := swarm.UpdateState(svc.UpdateStatus.GetState()); state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted {
		return nil, endpoint.StaysChanging, true
	}
	tasks, movable := map[string][]*store.Task{}, map[string]int{}
	req := p.requirements(view, &store.Task{ServiceID: svc.Id, Revision: svc.Revision}) // successors are of this revision
	var running []*store.Task
	for _, t := range view.TasksByService(svc.Id) {
		if t.Desired > api.TaskRunning {
			continue
		}
		if !serving.LastHeard.Task(view, t) || t.Slot == 0 || view.TaskExtra(t.ID).GetMoving() {
			return nil, endpoint.StaysChanging, true // something of it is on the way
		}
		if r := p.requirements(view, t); r.err != nil || req.err != nil || !r.HoldsAs(req.Requirements) {
			return nil, endpoint.StaysChanging, false
		}
		tasks[t.NodeID] = append(tasks[t.NodeID], t)
		movable[t.NodeID]++
		running = append(running, t)
	}
	for _, m := range p.sched.Level(p.levelledGroup(view, svc, req.Requirements, running), movable, maxMoves) {
		last := len(tasks[m.From]) - 1
		moves = append(moves, Move{tasks[m.From][last], m.To})
		tasks[m.From] = tasks[m.From][:last]
	}
	return moves, "", len(moves) == maxMoves
}
