package api

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Conditions are what is wrong with a node whose daemon still answers. Each decision asks only for the kinds that concern it.
type Conditions []*NodeCondition

// Conditions returns those that the leader has recorded. The record may be nil. A node that is not ready has none.
func (n *NodeRecord) Conditions() Conditions { return n.GetStatus().GetConditions() }

// Find returns the first condition that has one of the kinds, or nil.
func (list Conditions) Find(kinds ...NodeCondition_Kind) *NodeCondition {
	for _, c := range list {
		if slices.Contains(kinds, c.Kind) {
			return c
		}
	}
	return nil
}

// Has reports whether a condition has one of the kinds.
func (list Conditions) Has(kinds ...NodeCondition_Kind) bool { return list.Find(kinds...) != nil }

// Actionable returns the conditions for which work may be moved away. When most nodes look bad at once, the detector is more likely
// wrong than the nodes are, and the few others could not carry the work.
func (list Conditions) Actionable() Conditions {
	return slices.DeleteFunc(slices.Clone(list), (*NodeCondition).GetWidespread)
}

// Unfit reports whether the node should get no new task that another node can take.
func (list Conditions) Unfit() bool { return len(list.Actionable()) > 0 }

// PreventStarts reports whether the node cannot be expected to start a container.
func (list Conditions) PreventStarts() bool {
	return list.Has(NodeCondition_DISK_FULL, NodeCondition_DISK_STALLED, NodeCondition_DISK_FAILED, NodeCondition_SUPERVISOR_STALLED)
}

// Equal reports whether two lists say the same, in the same order.
func (list Conditions) Equal(other Conditions) bool {
	return slices.EqualFunc(list, other, func(a, b *NodeCondition) bool { return proto.Equal(a, b) })
}

// String describes the conditions for people.
func (list Conditions) String() string {
	var details []string
	for _, c := range list {
		details = append(details, c.Detail)
	}
	return strings.Join(details, "; ")
}

// Verdict describes at least one condition, and what Skein does about it.
func (list Conditions) Verdict() string {
	if list.Unfit() {
		return "unfit, so new tasks go to other nodes: " + list.String()
	}
	return "unfit, but kept in service because too few nodes are fit: " + list.String()
}
