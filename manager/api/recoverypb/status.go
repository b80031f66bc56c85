package recoverypb

import "time"

// Status is the answer of the routes below /skein/recovery. Nodes are named by their hostnames.
type Status struct {
	Recovered time.Time `json:",omitzero"` // when this cluster was restored or forced
	// Rival is a cluster that was recovered from this one, and asks for its nodes.
	Rival *Rival `json:",omitempty"`
	// Nodes that do not follow this cluster yet.
	Living   []string `json:",omitempty"` // their former cluster has a leader
	Waiting  []string `json:",omitempty"` // they will follow by themselves
	Refusing []string `json:",omitempty"` // they follow after a take-over
	Kept     []Kept   `json:",omitempty"`
	// Unreached are the nodes that did not hear that this cluster gives way.
	Unreached []string `json:",omitempty"`
}

// Rival is another cluster of the same id.
type Rival struct {
	Recovered time.Time
	Manager   string // host:port
}

// Kept is a task that a node keeps although the recovered state does not know it.
type Kept struct {
	Node, Task, Service string
}

// TimeOf is when the recovery of a generation was made.
func TimeOf(generation uint64) time.Time { return time.Unix(int64(generation), 0).UTC() }
