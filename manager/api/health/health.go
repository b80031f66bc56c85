// Package health has the cluster's judgement of services and stacks, by what their users get. Lists, metrics, alerts and "skein why" all show it.
package health

import (
	"slices"
	"time"

	"skein/manager/api/project"
)

// State is the judgement in a word.
type State string

// The states, from the best to the worst.
const (
	Healthy  State = "healthy"
	Degraded State = "degraded"
	Down     State = "down"
)

// Code names a kind of reason.
type Code string

// The codes.
const (
	Starting  Code = "starting" // no task runs yet, and none has failed
	NoTask    Code = "no-task"
	FewTasks  Code = "few-tasks"
	CrashLoop Code = "crash-loop"
	Unhealthy Code = "unhealthy" // most replicas fail their health check, and are kept in service
	Memory    Code = "memory"
	Requests  Code = "requests"
	Slow      Code = "slow"
	JobFailed Code = "job-failed"
	JobHangs  Code = "job-hangs"
	Volume    Code = "volume"
	Backup    Code = "backup"
)

// Reason is one thing that keeps a service from being healthy.
type Reason struct {
	Code Code
	Text string // may quote a container: escape it for display
}

// Traffic is what the routes of a service have counted lately.
type Traffic struct {
	Requests uint64
	Errors   uint64         // status 500 or above, or no answer
	Statuses map[int]uint64 `json:",omitempty"` // see route.Statuses
	Median   time.Duration
}

// Service is the judgement of one.
type Service struct {
	Name, ID        string
	State           State
	Reasons         []Reason `json:",omitempty"` // those for which it is down first
	Running, Wanted int      // tasks; a job wants none
	Traffic         Traffic  `json:",omitzero"`
	// LastBackup is the oldest among the last good backups of its volumes; zero if one has none.
	LastBackup time.Time `json:",omitzero"`
	// Unsure are the codes that are no reason, and not known to be over either.
	Unsure []Code `json:",omitempty"`
}

// Has reports whether one of the codes is a reason.
func (s Service) Has(codes ...Code) bool {
	return slices.ContainsFunc(s.Reasons, func(r Reason) bool { return slices.Contains(codes, r.Code) })
}

// App is a stack, or a service that belongs to none.
type App struct {
	Name     string
	Stack    string `json:",omitempty"`
	State    State
	Services []Service
	Deploy   Deploy `json:",omitzero"` // the latest
	// LastBackup is that of Service, over all its volumes that should have backups.
	LastBackup time.Time `json:",omitzero"`
}

// Deploy is the short form of a project.Deploy.
type Deploy struct {
	Revision uint64
	State    project.State
	Author   string
	Started  time.Time
}
