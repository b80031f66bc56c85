package api

import (
	"math"
	"time"
)

// NodeLeft is the message in the status of a node that said goodbye. It is read from the log as a code: never reword it.
const NodeLeft = "the node left"

// IsHeld reports whether the leader gives a node nothing new, but keeps its tasks in place: many nodes fell silent at once, or this one
// AwaitsUpgrade. A node that has merely not been heard yet has the same state, and is not held. The record may be nil.
func (n *NodeRecord) IsHeld() bool { return n.GetStatus().GetHeldUntil() != 0 }

// IsTooOld reports whether a feature level is that of a release before the previous one. Zero, which stands for "unknown", is not.
func IsTooOld(level uint32) bool { return level != 0 && level < MinLevel }

// IsTooOld reports whether a node last ran a release before the previous one. The record may be nil.
func (n *NodeRecord) IsTooOld() bool { return IsTooOld(n.GetFeatureLevel()) }

// HeldUntilUpgraded is the end of the hold of a node that is too old: no time ends it.
const HeldUntilUpgraded = math.MaxInt64

// AwaitsUpgrade reports whether a node is held only because it is too old. The leader still hears from it, so the states of its tasks
// are current. The record may be nil.
func (n *NodeRecord) AwaitsUpgrade() bool { return n.GetStatus().GetHeldUntil() == HeldUntilUpgraded }

// HeldUntil returns when a node that IsHeld will be marked down at the latest.
func (n *NodeRecord) HeldUntil() time.Time { return time.Unix(0, n.GetStatus().GetHeldUntil()).UTC() }
