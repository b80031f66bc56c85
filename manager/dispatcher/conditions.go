package dispatcher

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/printable"
	"skein/manager/store"
)

// fitness is what this leader knows to be wrong with a node.
type fitness struct {
	reported    api.Conditions     // by the node itself
	path        *api.NodeCondition // nil: its tunnel is not to blame
	pathMessage string             // names the nodes to which it has no path
}

// recordedFitness lets a new leader go on from what the last one knew, so that an election makes no node fit.
func recordedFitness(rec *store.Node) fitness {
	if rec.Status.GetState() != nodeReady {
		return fitness{}
	}
	return fitness{
		reported:    ownConditions(rec.Conditions()),
		path:        rec.Conditions().Find(api.NodeCondition_OVERLAY_BLOCKED),
		pathMessage: rec.Status.GetMessage(),
	}
}

// ownConditions keeps what a node may say of itself: one condition of each known kind, with a short and printable text.
func ownConditions(said api.Conditions) api.Conditions {
	var kept api.Conditions
	for _, number := range slices.Sorted(maps.Keys(api.NodeCondition_Kind_name)) {
		kind := api.NodeCondition_Kind(number)
		isOwn := kind != api.NodeCondition_UNKNOWN && kind != api.NodeCondition_OVERLAY_BLOCKED // The leader judges the tunnel.
		if c := said.Find(kind); c != nil && isOwn {
			kept = append(kept, &api.NodeCondition{Kind: kind, Detail: clip(printable.Line(c.Detail))})
		}
	}
	return kept
}

// Widespread reports whether so many of the ready nodes are unfit that all of them stay in service.
func Widespread(unfit, ready int) bool { return 2*unfit > ready }

// noteConditions takes what a node says of itself.
func (d *Dispatcher) noteConditions(n *node, said api.Conditions) {
	reported := ownConditions(said)
	if !reported.Equal(n.fitness.reported) {
		n.fitness.reported = reported
		d.recordConditions()
	}
}

// notePath takes the leader's judgement of a node's tunnel.
func (d *Dispatcher) notePath(n *node, blocked *api.NodeCondition, message string) {
	if blocked.GetDetail() != n.fitness.path.GetDetail() || message != n.fitness.pathMessage {
		n.fitness.path = blocked
		n.fitness.pathMessage = message
		d.recordConditions()
	}
}

// recordConditions makes the records of all connected nodes agree with what is known. It also runs after each change of a node's record,
// so a write that another one has overtaken is repeated.
func (d *Dispatcher) recordConditions() {
	unfit, ready := 0, 0
	for _, n := range d.nodes {
		if n.rec.Status.GetState() != nodeReady || n.rec.Availability == string(swarm.NodeAvailabilityDrain) {
			continue
		}
		ready++
		if len(n.fitness.reported) > 0 || n.fitness.path != nil {
			unfit++
		}
	}
	d.mostAreUnfit = Widespread(unfit, ready)

	for _, n := range d.nodes {
		if d.statusIsOutdated(n) {
			d.writer.status(&api.NodeStatus{NodeId: n.id, State: nodeReady, Message: n.fitness.pathMessage, Conditions: d.conditionsOf(n)})
		}
	}
}

// statusIsOutdated reports whether the record of a connected, ready node differs from what is known, or will after a pending write.
// n.rec may lack a write that has just ended, but the round that brings it asks again.
func (d *Dispatcher) statusIsOutdated(n *node) bool {
	if n.session == nil || n.session.isTooOld || n.rec.Status.GetState() != nodeReady {
		return false
	}

	conditions := d.conditionsOf(n)
	differs := func(s *api.NodeStatus) bool {
		return s != nil && (s.Message != n.fitness.pathMessage || !conditions.Equal(s.Conditions))
	}
	return differs(n.rec.Status) || differs(d.writer.pendingStatus(n.id))
}

// conditionsOf returns a node's conditions as its record has them, or is about to.
func (d *Dispatcher) conditionsOf(n *node) api.Conditions {
	list := slices.Clone(n.fitness.reported)
	if n.fitness.path != nil {
		list = append(list, n.fitness.path)
	}
	for i, c := range list {
		list[i] = &api.NodeCondition{Kind: c.Kind, Detail: c.Detail, Widespread: d.mostAreUnfit}
	}
	return list
}
