package placement

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/load"
	"skein/manager/api/specdefault"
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

// Plan lists the moves that level services out, all of them or one by its id. It is made from the store and room alone. Once its moves are
// done, the next one is empty, unless they have freed reserved room or a host port. A service with moves on the way, with an update on
// the way, or with volumes that live on its nodes is left alone.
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
	var candidates []candidate
	for _, svc := range view.Services() {
		if service != "" && svc.Id != service {
			continue
		}
		c, why, _ := p.candidateOf(view, svc)
		reasons[svc.Id] = why
		if why == "" {
			candidates = append(candidates, c)
		}
	}
	return slices.Concat(p.level(candidates)...), reasons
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
	case specdefault.RestartPolicyOf(svc.Spec).Condition == swarm.RestartPolicyConditionNone:
		return endpoint.StaysNoRestart // The orchestrator gives such a task no successor.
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
		case catalog.WaitsForEtcFolder(svc):
			why = endpoint.StaysWithData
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

// candidate is a service whose tasks a plan may move.
type candidate struct {
	scheduler.Replicas
	tasks map[string][]*store.Task // by node
}

// candidateOf returns what a plan may do with a service, or says why it is left alone. A service that is busy can be levelled later.
func (p *Placement) candidateOf(view store.ReadTx, svc *store.Service) (_ candidate, _ endpoint.StayReason, busy bool) {
	tasks := view.TasksByService(svc.Id)
	c, why, busy := p.candidateWith(view, svc, tasks)
	if why == "" && slices.ContainsFunc(tasks, func(t *store.Task) bool { return isMarked(view, t) }) {
		return candidate{}, endpoint.StaysChanging, true
	}
	return c, why, busy
}

// candidateWith goes by the given tasks of the service, whether they are marked to move or not.
func (p *Placement) candidateWith(view store.ReadTx, svc *store.Service, tasks []*store.Task) (_ candidate, _ endpoint.StayReason, busy bool) {
	if why := whyStays(view, svc); why != "" {
		return candidate{}, why, false
	}
	if state := swarm.UpdateState(svc.UpdateStatus.GetState()); state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted {
		return candidate{}, endpoint.StaysChanging, true
	}

	c := candidate{Replicas: scheduler.Replicas{Service: svc.Id, Movable: map[string]int{}}, tasks: map[string][]*store.Task{}}
	req := p.requirements(view, &store.Task{ServiceID: svc.Id, Revision: svc.Revision}) // successors are of this revision
	var running []*store.Task
	for _, t := range tasks {
		if t.Desired > api.TaskRunning {
			continue
		}
		if !serving.LastHeard.Task(view, t) || t.Slot == 0 || !p.held[t.ID].Meant {
			return candidate{}, endpoint.StaysChanging, true // something of it is on the way
		}
		if r := p.requirements(view, t); r.err != nil || req.err != nil || !r.HoldsAs(req.Requirements) {
			return candidate{}, endpoint.StaysChanging, false
		}

		running = append(running, t)
		if p.letsTasksMove(t.NodeID) {
			c.tasks[t.NodeID] = append(c.tasks[t.NodeID], t)
			c.Movable[t.NodeID]++
		}
	}

	c.Req = p.levelledGroup(view, svc, req.Requirements, running).Req
	return c, "", false
}

// letsTasksMove reports whether the orchestrator would move a marked task off a node. A paused node keeps what it has.
func (p *Placement) letsTasksMove(nodeID string) bool {
	node, known := p.sched.Node(nodeID)
	return known && node.State == scheduler.Ready
}

// level returns the moves of each candidate that has any. Given only those candidates, it would return the same, which recallPlan relies on.
func (p *Placement) level(candidates []candidate) (byService [][]Move) {
	replicas := make([]scheduler.Replicas, len(candidates))
	for i, c := range candidates {
		replicas[i] = c.Replicas
	}

	var moving []candidate
	for i, moves := range p.sched.PlanMoves(replicas, maxMoves) {
		if len(moves) > 0 {
			moving = append(moving, candidates[i])
			byService = append(byService, candidates[i].chooseTasks(moves))
		}
	}

	// A service that ends where it began may still have swayed the others on its way.
	if len(moving) < len(candidates) {
		return p.level(moving)
	}
	return byService
}

// chooseTasks takes the highest slots of each node.
func (c candidate) chooseTasks(moves []scheduler.Move) (chosen []Move) {
	taken := map[string]int{}
	for _, m := range moves {
		taken[m.From]++
		tasks := c.tasks[m.From]
		chosen = append(chosen, Move{Task: tasks[len(tasks)-taken[m.From]], To: m.To})
	}
	return chosen
}
