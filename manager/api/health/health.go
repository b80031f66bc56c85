// Package health has the cluster's one list of conditions, and the states of services and stacks that follow from it. Status, metrics,
// alerts, "skein doctor", "skein why" and the web UI all show it.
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

// Traffic is what the routes of a service have counted lately.
type Traffic struct {
	Requests  uint64
	Errors    uint64         // status 500 or above, or no answer
	Succeeded uint64         `json:",omitempty"` // neither errors, nor redirects, nor among Statuses
	Statuses  map[int]uint64 `json:",omitempty"` // see route.Statuses
	Median    time.Duration
	Rates     Rates `json:",omitzero"`
}

// Rates are requests a second through all nodes, within the last half minute.
type Rates struct {
	Arrivals  float64
	Responses float64 // below status 500, to clients that were still there
	// LimitedArrivals came by routes with max-concurrency. Completed ones got a response from a task, and Unplaced ones reached none.
	LimitedArrivals, Completed, Unplaced float64 `json:",omitempty"`
	// Demand is the work that those routes were asked for, as a multiple of the work that was completed. It includes the rest of the
	// pages whose visitors were refused.
	Demand float64 `json:",omitempty"`
}

// Service is the judgement of one.
type Service struct {
	Name, ID        string
	State           State
	Reasons         []Reason `json:",omitempty"` // those for which it is down first, and advice last
	Running, Wanted int      // tasks; a job wants none
	Traffic         Traffic  `json:",omitzero"`
	// LastBackup is the oldest among the last good backups of its volumes; zero if one has none.
	LastBackup time.Time `json:",omitzero"`
	// UnsavedFiles are the single files of its project that it writes to. No backup has them, whatever LastBackup says.
	UnsavedFiles []string `json:",omitempty"`
	// Stopped says that its stack is.
	Stopped bool `json:",omitempty"`
	// Unsure are the codes that are no reason, and not known to be over either.
	Unsure []Code `json:",omitempty"`
	// Unserved says, by host and path, why a route does not lead to the service. See NoReplica and PortTaken.
	Unserved map[string]string `json:",omitempty"`
	// InheritedMaintenance has, by host and path, the route whose maintenance covers a route of the service from above.
	InheritedMaintenance map[string]string `json:",omitempty"`
	// Update is set while an update or a rollback is unfinished, if the service should have tasks.
	Update *Update `json:",omitempty"`
	// StopWait is set while new tasks wait for old ones to stop, except in the first seconds of a stop.
	StopWait *StopWait `json:",omitempty"`
	// ClosedPorts is set if none of its published TCP ports leads to a listener.
	ClosedPorts *ClosedPorts `json:",omitempty"`
	// LostSpread is set if a rebalance would bring its replicas to a further zone.
	LostSpread *LostSpread `json:",omitempty"`
	// Survival is set only on request, and only for a service that has running tasks and is no job.
	Survival *Survival `json:",omitempty"`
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
	// Stopped is set for a stack that is. That does not make it down.
	Stopped *project.Stop `json:",omitempty"`
	// Conditions are those of its services, volumes, certificates and deploys, the worst first.
	Conditions []Condition `json:",omitempty"`
	Deploy     Deploy      `json:",omitzero"` // the latest
	// LastBackup is that of Service, over all its volumes that should have backups.
	LastBackup time.Time `json:",omitzero"`
}

// Deploy is the short form of a project.Deploy.
type Deploy struct {
	Revision  uint64
	State     project.State
	Author    string
	Started   time.Time
	ClaimedBy string `json:",omitempty"`
	// Stuck says what a deploy waits for that has stopped making progress.
	Stuck string `json:",omitempty"`
	// StuckService names the service of which Stuck speaks.
	StuckService string `json:",omitempty"`
}
