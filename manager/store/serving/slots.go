package serving

import (
	"cmp"
	"iter"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/slots"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file shows the store's tasks and nodes to package slots.

// slotKey names a slot of a service. The tasks of a global service all have the number 0, and their node stands for it.
type slotKey struct {
	number uint64
	nodeID string
}

func keyOf(number uint64, nodeID string) slotKey {
	if number == 0 {
		return slotKey{nodeID: nodeID}
	}
	return slotKey{number: number}
}

// EachSlot yields the tasks of each slot of a service, the oldest first, without decoding them. It reuses the slice.
func EachSlot(tx store.ReadTx, serviceID string) iter.Seq[[]store.TaskRef] {
	tasks := func(yield func(store.TaskRef) bool) { tx.EachTaskOfService(serviceID, yield) }
	return slots.Group(tasks, func(t store.TaskRef) slotKey { return keyOf(t.Slot(), t.NodeID()) })
}

// Slots returns the tasks of each slot of a service, the oldest first. It leaves out those that are being removed.
func Slots(tx store.ReadTx, serviceID string) (all [][]*store.Task) {
	tasks := slices.DeleteFunc(tx.TasksByService(serviceID), func(t *store.Task) bool { return t.Desired >= api.TaskRemove })
	for slot := range slots.Group(slices.Values(tasks), func(t *store.Task) slotKey { return keyOf(t.Slot, t.NodeID) }) {
		all = append(all, slices.Clone(slot))
	}
	return all
}

// ReadRefs reads one slot of EachSlot. If it were inlined into another package, each call would allocate its closure.
//
//go:noinline
func ReadRefs(tx store.ReadTx, tasks []store.TaskRef) slots.Slot[store.TaskRef] {
	return slots.Read(tasks, func(t store.TaskRef) slots.Task {
		if t.State().Terminal() { // Its error would have to be decoded, and no rule asks for it.
			return slots.Task{State: t.State(), Desired: t.Desired()}
		}
		return slots.Task{State: t.State(), Desired: t.Desired(), Node: NodeOf(tx, t.NodeID()), Error: errorOf(t.Complaint())}
	})
}

// Read reads one slot of Slots.
func Read(tx store.ReadTx, tasks []*store.Task) slots.Slot[*store.Task] {
	return slots.Read(tasks, func(t *store.Task) slots.Task {
		return slots.Task{State: t.State, Desired: t.Desired, Node: NodeOf(tx, t.NodeID), Error: errorOf(t.Status)}
	})
}

// NodeOf returns what is wrong with a node.
func NodeOf(tx store.ReadTx, nodeID string) slots.Node {
	n := tx.Node(nodeID)
	isDown := n.GetStatus().GetState() == string(swarm.NodeStateDown)
	return slots.Node{Down: isDown, Silent: n.IsHeld() && !n.AwaitsUpgrade(), TooOld: n.AwaitsUpgrade()}
}

func errorOf(status *api.TaskReport) reason.Code {
	if status.GetErr() == "" {
		return ""
	}
	return cmp.Or(status.Why().Code, reason.Other)
}
