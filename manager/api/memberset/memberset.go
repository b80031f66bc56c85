// Package memberset describes the members of software that replicates itself, such as etcd, and owns the rule for stopping them: rule.go.
// The orchestrator, plans, "skein why" and the commands that restart machines all ask it.
package memberset

const (
	// Label on a service makes each of its replicas a member of the set with this name. Sets of different stacks are unrelated.
	Label = "skein.member-of"
	// LabelForceDrain, with the value "on", lets the drain of a node stop its members while others are missing. It ends with the drain.
	LabelForceDrain = "skein.drain.force"
)

// State is how far a set can count on a member.
type State string

// The states.
const (
	Healthy    State = "healthy"
	Settling   State = "settling"   // it serves, but has yet to show that it stays up
	Restarting State = "restarting" // it stops or starts, and is expected back soon
	Missing    State = "missing"
)

// Serves reports whether stopping a member in this state would take something from its set.
func (s State) Serves() bool { return s == Healthy || s == Settling }

// Member is one slot of a service.
type Member struct {
	Name      string // such as db_etcd.2
	ServiceID string
	Slot      uint64
	State     State
	// NodeID and Node, a host name, say where it runs or last ran.
	NodeID, Node string `json:",omitempty"`
	// Due is set if an update or a drain is to stop it, and Forced if that was asked for with --force.
	Due, Forced bool `json:",omitempty"`
}

// Set is the members that keep copies of the same data.
type Set struct {
	Stack   string `json:",omitempty"`
	Name    string
	Members []Member
}
