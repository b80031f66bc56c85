package project

// ServiceChange is the kind of write that a client wants a verdict on.
type ServiceChange string

// The kinds, as the query parameter "change" takes them.
const (
	ServiceCreate   ServiceChange = "create"
	ServiceUpdate   ServiceChange = "update"
	ServiceRollback ServiceChange = "rollback"
	ServiceScale    ServiceChange = "scale"
)

// ServiceVerdict is how the change of one service stands.
type ServiceVerdict struct {
	Verdict
	// Change is the kind that was judged.
	Change ServiceChange `json:",omitempty"`

	Wanted      int `json:",omitempty"` // replicas
	Ready       int `json:",omitempty"` // replicas that run or have completed
	Stopping    int `json:",omitempty"` // removed tasks that the verdict waits for
	Unconfirmed int `json:",omitempty"` // removed tasks on nodes that are down, which may still run

	Waiting   string   `json:",omitempty"` // what holds up the change, if that is known
	Warnings  []string `json:",omitempty"` // what a change that has succeeded leaves missing, and who has overtaken an update
	Retryable bool     `json:",omitempty"` // the update is paused, and an unchanged write tries it again

	// OvertakenBy is the revision that has given a third value to a field of an update, before its version was out. State then tells how
	// the later rollout stands.
	OvertakenBy uint64 `json:",omitempty"`
}
