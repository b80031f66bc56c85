// Package alert has what the routes /skein/alerts and /skein/receivers take and give. Alerts and receivers are stored in this form too.
package alert

import "time"

// The kinds of alerts.
const (
	NodeDown     = "node-down"
	CrashLoop    = "crash-loop"
	Disk         = "disk"
	Certificate  = "certificate"
	QuorumMargin = "quorum-margin"
	FailedDeploy = "failed-deploy"
)

// Kinds lists the kinds of alerts.
func Kinds() []string {
	return []string{NodeDown, CrashLoop, Disk, Certificate, QuorumMargin, FailedDeploy}
}

// The states of an alert, which are also the actions of its events.
const (
	Firing   = "firing"
	Resolved = "resolved"
)

// EventType is the type of the events of alerts.
const EventType = "alert"

// Alert is one period in which a condition held.
type Alert struct {
	ID         string // the same when it fires and when it is resolved
	Kind       string
	State      string
	ObjectType string // node, service, stack, certificate or cluster
	ObjectID   string
	Object     string // its name
	Stack      string `json:",omitempty"`
	Message    string // the cause and figures when it fired
	FiredAt    time.Time
	ResolvedAt time.Time `json:",omitzero"`
}
