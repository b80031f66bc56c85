package scheduler

import (
	"cmp"
	"maps"
	"slices"
)

// Move is a task of a service that would be better placed elsewhere.
type Move struct {
	From, To string
}

// Replicas are the tasks of one service that PlanMoves may move.
type Replicas struct {
	Service string
	Req     *Requirements
	Movable map[string]int // by node
}

// PlanMoves lists the moves that level some services out, at most limit for each. A task moves only to a node that is strictly better, in the
// order of the preferences: fewer tasks in the branch, of the service, on the node. So there is an end.
//
// The moves may be made in any order, or only some of them: none needs the room that another frees, and none worsens its service's
// spread. They do not depend on the order in which the scheduler has learnt of nodes and tasks. Nothing is held afterwards.
func (s *Scheduler) PlanMoves(services []Replicas, limit int) [][]Move {
	drafts := make([]*draft, len(services))
	for i, replicas := range services {
		drafts[i] = s.newDraft(replicas)
	}

	// The moves of one service change the nodes' totals, which may give an earlier one a better node.
	for changed := true; changed; {
		changed = false
		for _, d := range drafts {
			for d.steps < limit && d.improve() {
				changed = true
			}
		}
	}

	moves := make([][]Move, len(services))
	for i, d := range drafts {
		moves[i] = d.moves()
		d.undo()
	}
	return moves
}

// draft is where PlanMoves has put the tasks of one service so far. The scheduler holds them there.
type draft struct {
	s     *Scheduler
	sv    *service
	req   *Requirements
	class *class
	tree  *tree

	movable map[int32]int // by node
	gained  map[int32]int // by node; negative where tasks have left
	steps   int
}

func (s *Scheduler) newDraft(r Replicas) *draft {
	d := &draft{
		s: s, sv: s.service(r.Service), req: r.Req, class: s.class(r.Req), tree: s.tree(r.Req.Spread),
		movable: map[int32]int{}, gained: map[int32]int{},
	}
	for id, count := range r.Movable {
		if i, known := s.index[id]; known {
			d.movable[i] = count
		}
	}
	return d
}

// improve moves one task to a better node, and reports whether there was one.
func (d *draft) improve() bool {
	targets := d.targets()
	load := d.tree.loads(d.sv)
	var best, other []int

	for _, from := range d.sources() {
		// The task is weighed as if it had no node yet.
		d.tree.addLoad(load, from, -1)
		best = d.s.appendLoads(best[:0], d.tree, load, d.sv, from)
		best[len(best)-2]--
		best[len(best)-1]--

		to := from
		for _, target := range targets {
			other = d.s.appendLoads(other[:0], d.tree, load, d.sv, target)
			if slices.Compare(other, best) < 0 {
				to = target
				best, other = other, best
			}
		}
		if to != from {
			d.shift(from, -1)
			d.shift(to, 1)
			d.steps++
			return true
		}
		d.tree.addLoad(load, from, 1)
	}
	return false
}

// compareLoad orders nodes by the tasks of the service, then by all tasks.
func (d *draft) compareLoad(a, b int32) int {
	return cmp.Or(cmp.Compare(d.sv.count.get(a), d.sv.count.get(b)), cmp.Compare(d.s.tasks[a], d.s.tasks[b]))
}

func (d *draft) compareID(a, b int32) int { return cmp.Compare(d.s.nodes[a].ID, d.s.nodes[b].ID) }

// sources returns the nodes that a task may leave, the most loaded first.
func (d *draft) sources() (nodes []int32) {
	for i, count := range d.movable {
		if count > 0 {
			nodes = append(nodes, i)
		}
	}
	slices.SortFunc(nodes, func(a, b int32) int { return cmp.Or(d.compareLoad(b, a), d.compareID(a, b)) })
	return nodes
}

// targets returns the least loaded node with room of each leaf, by their ids.
func (d *draft) targets() []int32 {
	byLeaf := slices.Repeat([]int32{-1}, len(d.tree.branches))
	d.class.nodes.each(d.s.ready, func(i int32) {
		best := &byLeaf[d.tree.leaf[i]]
		if *best >= 0 && cmp.Or(d.compareLoad(i, *best), d.compareID(i, *best)) > 0 {
			return
		}
		comesBack := d.gained[i] < 0
		if comesBack || d.s.lacking(i, d.req, d.sv.againstLimit(i)) == fits {
			*best = i
		}
	})

	nodes := slices.DeleteFunc(byLeaf, func(i int32) bool { return i < 0 })
	slices.SortFunc(nodes, d.compareID)
	return nodes
}

// shift gives a node one task more (1) or less (-1). A task that runs there keeps its room, since nobody knows when it will have left.
func (d *draft) shift(i int32, by int) {
	takes := d.req
	if min(d.gained[i], d.gained[i]+by) < 0 {
		takes = &Requirements{}
	}

	d.s.hold(i, d.sv, takes, true, int32(by))
	d.gained[i] += by
	d.movable[i] += by
}

func (d *draft) undo() {
	for _, i := range slices.Sorted(maps.Keys(d.gained)) {
		for d.gained[i] != 0 {
			d.shift(i, cmp.Compare(0, d.gained[i]))
		}
	}
}

// moves pairs the nodes that lose tasks with those that gain some, the nearest first. So no branch both loses and gains a task, which
// could leave it empty between two moves.
func (d *draft) moves() (moves []Move) {
	var losing, gaining []int32
	for _, i := range slices.SortedFunc(maps.Keys(d.gained), d.compareID) {
		losing = append(losing, slices.Repeat([]int32{i}, max(0, -d.gained[i]))...)
		gaining = append(gaining, slices.Repeat([]int32{i}, max(0, d.gained[i]))...)
	}

	for height := 0; len(losing) > 0; height++ {
		var unpaired []int32
		for _, from := range losing {
			branch := d.tree.ancestor(from, height)
			k := slices.IndexFunc(gaining, func(to int32) bool { return d.tree.ancestor(to, height) == branch })
			if k < 0 {
				unpaired = append(unpaired, from)
				continue
			}
			moves = append(moves, Move{From: d.s.nodes[from].ID, To: d.s.nodes[gaining[k]].ID})
			gaining = slices.Delete(gaining, k, k+1)
		}
		losing = unpaired
	}
	return moves
}

// appendLoads appends what makes a node less wanted, the weightiest first. load has the service's tasks by branch.
func (s *Scheduler) appendLoads(out []int, t *tree, load []int, sv *service, i int32) []int {
	for height := len(t.labels) - 1; height >= 0; height-- {
		out = append(out, load[t.ancestor(i, height)])
	}
	return append(out, int(sv.count.get(i)), int(s.tasks[i]))
}

// HoldsAs reports whether tasks of both hold the same on their nodes.
func (r *Requirements) HoldsAs(o *Requirements) bool {
	return r.Reserve == o.Reserve && slices.Equal(r.Generic, o.Generic) && slices.Equal(r.Ports, o.Ports)
}
