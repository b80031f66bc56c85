package api

import "time"

// NodeLeft is the message in the status of a node that said goodbye. It is read from the log as a code: never reword it.
const NodeLeft = "the node left"

// IsHeld reports whether the leader has lost contact with a node, but keeps its tasks in place because many nodes fell silent at once.
// A node that has merely not been heard yet has the same state, and is not held. The record may be nil.
func (n *NodeRecord) IsHeld() bool { return n.GetStatus().GetHeldUntil() != 0 }

// IsTooOld reports whether a node last ran a release before the previous one. A node that has not reported yet is not. The record may
// be nil.
func (n *NodeRecord) IsTooOld() bool { return n.GetFeatureLevel() != 0 && n.GetFeatureLevel() < MinLevel }

// HeldUntil returns when a node that IsHeld will be marked down at the latest.
func (n *NodeRecord) HeldUntil() time.Time { return time.Unix(0, n.GetStatus().GetHeldUntil()).UTC() }
