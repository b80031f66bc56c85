// Package serving says which of the store's tasks serve, and reads their slots. The rules are those of package slots.
package serving

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/slots"
	"skein/manager/store"
	"skein/runtime/reason"
)

// Variant says how much is asked of a task. In each, its node has reported it as ready, and nobody has told it to stop.
type Variant int

// The variants.
const (
	// LastHeard asks nothing of its node, which may be down.
	LastHeard Variant = iota
	// NodeNotDown is the usual one: its node is not marked down. A node that has yet to reach a new leader counts.
	NodeNotDown
	// NodeReady is for callers that have to talk to the node.
	NodeReady
	// Staying is NodeNotDown without a task that IsLeaving. Only such a task may take the place of another.
	Staying
)

// Task reports whether a task serves.
func (v Variant) Task(tx store.ReadTx, t *store.Task) bool {
	return slots.Runs(t.State, t.Desired) && v.acceptsNode(tx, t.NodeID) && (v != Staying || !IsLeaving(t))
}

// Ref is Task for loops over many tasks, which need not be decoded.
func (v Variant) Ref(tx store.ReadTx, t store.TaskRef) bool {
	return slots.Runs(t.State(), t.Desired()) && v.acceptsNode(tx, t.NodeID()) && (v != Staying || !IsLeaving(t.Task()))
}

// IsLeaving reports whether a task's node is about to end it, though nobody has asked for that. It gets no new clients then.
func IsLeaving(t *store.Task) bool {
	return t.State == api.TaskRunning && t.Status.Why().Code == reason.Leaving
}

func (v Variant) acceptsNode(tx store.ReadTx, nodeID string) bool {
	if v == LastHeard {
		return true
	}

	state := swarm.NodeState(tx.Node(nodeID).GetStatus().GetState())
	if v == NodeReady {
		return state == swarm.NodeStateReady
	}
	return state != swarm.NodeStateDown
}
