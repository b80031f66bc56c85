// Package rules judges a round of "chaos rollouts" by the five rules of docs/reference/deploy.md, and by the rows that the database has
// kept. It knows only what a user can see. It compares identities, counts and exit codes where it can, because times say little on a busy machine.
package rules

import "time"

// Behavior is what a version of the app does.
type Behavior string

// The behaviors.
const (
	Good          Behavior = "good"
	Crashes       Behavior = "crashes"
	CrashesLate   Behavior = "crashes-late"
	AnswersErrors Behavior = "answers-errors"
	TooLarge      Behavior = "too-large" // It reserves more memory than any node has.
)

// Answer is the body with which the app answers a request.
type Answer struct {
	Version   string
	Secret    string
	Variables string
}

// Request is what one client received.
type Request struct {
	Service  string
	Entrance string // the URL of a route or of a published port
	Node     string // the node that the client connected to
	Sent     time.Time
	Answer   Answer // empty unless a task answered
	Failure  string // empty for a good answer
}

// Command is the kind of command that began a rollout.
type Command string

// The commands that end with a verdict.
const (
	Deploy   Command = "deploy"
	Update   Command = "service update"
	Rollback Command = "rollback"
)

// Rollout is a command that changed the version of a service, and its verdict.
type Rollout struct {
	Command  Command
	Service  string
	Behavior Behavior
	ExitCode int
}

// Scaling is a "service scale" that said that it had converged, and the number of tasks that ran right after it.
type Scaling struct {
	Wanted  int
	Running int
}

// Drain is what the command printed that drained a node.
type Drain struct {
	Output   string
	Stranded []string // the services that can run on no other node
}

// Task is a running task.
type Task struct {
	ID      string
	Node    string
	Version string
}

// Service is how a service stands in a settled cluster.
type Service struct {
	Tasks   []Task
	Answers []Answer
	Pinned  bool // It can run on one node only, and no operation changes it.
}

// Expectation is what the commands so far have asked of a service.
type Expectation struct {
	Version  string
	Replicas int
	Secrets  []string // Any of these is right. Without any, the service has no secret.
}

// Row is a write that the database has acknowledged.
type Row struct {
	ID           string
	Sent         time.Time
	Acknowledged time.Time
}

// Failover is the loss that a failover has stated.
type Failover struct {
	CopiedAt time.Time // What was written after this may be lost.
	At       time.Time
}

// Round is all that was seen between two settled states. Its maps of services are keyed by name.
type Round struct {
	Nodes     int
	Disturbed map[string]bool // the nodes that met a fault, or that were marked down without one
	Emptied   map[string]bool // the nodes whose tasks had to end, through a loss of power or a drain

	Before   map[string]Service
	After    map[string]Service // nil if the cluster did not settle
	Expected map[string]Expectation
	Adjusted map[string]bool // the services that were scaled or got a new secret

	Requests       []Request
	Rollouts       []Rollout
	Scalings       []Scaling
	Drains         []Drain
	RollbackWaited bool // A rollback did not take effect for as long as requests were held open.

	MissingRows []Row
	Failovers   []Failover
}

// Calm reports whether all nodes could run tasks throughout the round.
func (r *Round) Calm() bool {
	return len(r.Disturbed) == 0 && len(r.Emptied) == 0
}
