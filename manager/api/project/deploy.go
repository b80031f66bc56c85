package project

import (
	"strconv"
	"strings"
	"time"
)

// State is that of a deploy, or of a service in it.
type State string

// States. The last three are final.
const (
	Waiting     State = "waiting" // a service, for those that it depends on
	Running     State = "running"
	RollingBack State = "rolling back"
	Succeeded   State = "succeeded"
	Failed      State = "failed"
	RolledBack  State = "rolled back"
)

// Done reports whether the state is final.
func (s State) Done() bool { return s == Succeeded || s == Failed || s == RolledBack }

// ExitCode is that of a command whose deploy ended in this state.
func (s State) ExitCode() int {
	switch s {
	case Succeeded:
		return 0
	case RolledBack:
		return 2
	}
	return 1
}

// Verdict is how a deploy or the update of one service stands.
type Verdict struct {
	State State
	Cause *Cause `json:",omitempty"`
}

// Cause is the first thing that went wrong. Its texts may come from a container: escape them for a terminal.
type Cause struct {
	Message             string   // complete without the other fields
	Service, Task, Node string   `json:",omitempty"` // name, id, host name
	ExitCode            *int     `json:",omitempty"` // nil: no process ended
	Logs                []string `json:",omitempty"` // the task's last 20 lines
	LogsError           string   `json:",omitempty"` // why they could not be read
	EarlierError        string   `json:",omitempty"` // the error above a stack trace that is too long for Logs
}

// Sources of a deploy.
const (
	FromProject  = "deploy"
	FromRollback = "rollback"
	FromDocker   = "docker stack deploy"
	FromUpdate   = "service update"
	FromEnv      = "env"      // a VariableChange
	FromCluster  = "existing" // the stack as it ran before its first recorded deploy
)

// Deploy is one attempt to change a stack, and a revision in its history.
type Deploy struct {
	ID       string // see ID
	Stack    string
	Revision uint64
	Version  uint64 `json:",omitempty"` // grows with each change
	Verdict
	Source          string
	Author, Message string `json:",omitempty"`
	Started         time.Time
	Ended           time.Time  `json:",omitzero"`
	Services        []Progress `json:",omitempty"`
	Events          []Event    `json:",omitempty"` // only ever appended to
	Warnings        []string   `json:",omitempty"`
	// RoutineNotices are the notices of its plan that are not among Warnings, because an earlier deploy has given them.
	RoutineNotices []string `json:",omitempty"`
	// ClaimedBy is shown in the place of an Author that is only a node. It is not verified: see ClaimHeader.
	ClaimedBy string `json:",omitempty"`
	// Withheld lists the edits that have not reached a node. Warnings has them too, with the fix.
	Withheld []WithheldFile `json:",omitempty"`
	// Commit is that of the code which the revision runs, if it is known.
	Commit Commit `json:",omitzero"`
}

// WithheldFile is a file in a writable folder of which a node has kept its own version.
type WithheldFile struct {
	Path   string // in the project, such as ./conf/app.ini
	Node   string // host name
	Reason string // "changed" or "checkout"
}

// Values of WithheldFile.Reason.
const (
	WithheldChanged  = "changed"  // by a task or a person, or a task is writing to it
	WithheldCheckout = "checkout" // it is that of another revision, but lies in a Git checkout
)

// Progress is how far one service of a deploy is.
type Progress struct {
	Name          string
	Action        string `json:",omitempty"` // empty: unchanged
	State         State
	Ready, Wanted int    // tasks
	Detail        string `json:",omitempty"` // what it waits for
	// Pace is why its rolling update waits although nothing is wrong, such as for the first new task. It is not stored.
	Pace string `json:",omitempty"`
}

// Event is a line of a deploy's log, such as "Creating service shop_web".
type Event struct {
	Time    time.Time
	Message string
	// Routine marks a line that only says that an object is being written, which the plan and Deploy.Services show too.
	Routine bool `json:",omitempty"`
}

// Turn is where a client stands among those that wait to deploy a stack.
type Turn struct {
	Ahead  int    // clients before it
	Latest string // id of the stack's newest deploy, if any
	Busy   bool   // that deploy is in progress
}

// Come reports whether it is the client's turn.
func (t Turn) Come() bool { return t.Ahead == 0 && !t.Busy }

// ID is that of a stack's deploy, such as shop.7.
func ID(stack string, revision uint64) string { return stack + "." + strconv.FormatUint(revision, 10) }

// ParseID is the inverse of ID. The revision is 0 for what is no id.
func ParseID(id string) (stack string, revision uint64) {
	stack, number, _ := strings.CutLast(id, ".")
	revision, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return "", 0
	}
	return stack, revision
}
