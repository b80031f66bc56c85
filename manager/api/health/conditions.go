package health

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api/alert"
)

// Code names a kind of condition. This is the one list of what can be wrong.
type Code string

// The conditions of services.
const (
	Starting     Code = "starting" // no task runs yet, and none has failed
	NoTask       Code = "no-task"
	FewTasks     Code = "few-tasks"
	CrashLoop    Code = "crash-loop"
	Unhealthy    Code = "unhealthy" // most replicas fail their health check, and are kept in service
	Memory       Code = "memory"
	Requests     Code = "requests" // they get server errors
	Hangs        Code = "hangs"
	RedirectLoop Code = "redirect-loop"
	Refuses      Code = "refuses" // nearly all requests get a status from 400 to 498
	Slow         Code = "slow"
	Overloaded   Code = "overloaded" // its queue sheds requests, while its tasks complete others
	JobFailed    Code = "job-failed"
	JobHangs     Code = "job-hangs"
	NoNetwork    Code = "no-shared-network" // it looks up a service of its stack that it cannot reach
	NoMetric     Code = "no-metric"         // the metric by which it is scaled cannot be read
	Outdated     Code = "outdated"          // an unfit node keeps an old version of a global service
	MemberWaits  Code = "member-waits"      // an update or a drain waits for a missing member of its set
	UpdatePaused Code = "update-paused"
	BadDisk      Code = "bad-disk"     // a task has its volume on a disk that takes no writes
	NoReplica    Code = "no-replica"   // it has routes, and is scaled to 0
	PortTaken    Code = "port-taken"   // another app publishes the port of its route
	PortsClosed  Code = "closed-ports" // none of its published TCP ports leads to a listener
)

// The conditions of services that are always advice.
const (
	Updating   Code = "updating"       // an update or a rollback has not finished
	AwaitsStop Code = "waits-for-stop" // new tasks wait for old ones to stop
	SpreadLost Code = "lost-spread"    // a rebalance would bring its replicas to a further zone
)

// The conditions of other objects. A service that one of them affects has Volume, Backup or Certificate too, with a Cause.
const (
	Volume       Code = "volume"
	VolumeSplit  Code = "volume-split"
	TwoServers   Code = "two-servers" // of a database run on the same files
	FailedInit   Code = "failed-init" // a database has what a crash in its first start has left
	Backup       Code = "backup"
	Standby      Code = "standby"
	Failover     Code = "failover"
	Certificate  Code = "certificate"
	FailedDeploy Code = "failed-deploy"
	NodeDown     Code = "node-down"
	NodeUnfit    Code = "node-unfit"   // it has node conditions, such as a hung disk
	NodeTooOld   Code = "node-too-old" // it is held back, because its version is older than the previous release
	Disk         Code = "disk"
	ClonedNode   Code = "cloned-node"
	QuorumMargin Code = "quorum-margin"
	Recovery     Code = "recovery"
	Relayed      Code = "relayed" // nodes that should reach each other directly need a relay
)

// alertKinds has every code, with the kind of alert that it raises. The empty kind is for what users do not notice, or what another
// condition alerts for.
var alertKinds = map[Code]string{
	Starting:     "",
	NoTask:       alert.ServiceDown,
	FewTasks:     "",
	CrashLoop:    alert.CrashLoop,
	Unhealthy:    alert.Unhealthy,
	Memory:       alert.Memory,
	Requests:     alert.Requests,
	Hangs:        alert.Requests,
	RedirectLoop: alert.Requests,
	Refuses:      alert.Requests,
	Slow:         "",
	Overloaded:   alert.Requests,
	JobFailed:    alert.Cron,
	JobHangs:     alert.Cron,
	NoNetwork:    alert.Dependency,
	NoMetric:     alert.Dependency,
	Outdated:     "",
	MemberWaits:  "",
	UpdatePaused: "",
	BadDisk:      "",
	NoReplica:    "",                // Somebody chose it. Visitors who get errors raise Requests.
	PortTaken:    "",                // The route has never been served: a port that routes have cannot be published.
	PortsClosed:  alert.ServiceDown, // only if the service is down
	Updating:     "",
	AwaitsStop:   "",
	SpreadLost:   "",
	Volume:       alert.Volume,
	VolumeSplit:  alert.VolumeSplit,
	TwoServers:   alert.Volume,
	FailedInit:   alert.Volume,
	Backup:       alert.Backup,
	Standby:      alert.Standby,
	Failover:     alert.Failover,
	Certificate:  alert.Certificate,
	FailedDeploy: alert.FailedDeploy,
	NodeDown:     alert.NodeDown,
	NodeUnfit:    alert.NodeUnfit,
	NodeTooOld:   alert.NodeTooOld,
	Disk:         alert.Disk,
	ClonedNode:   alert.ClonedNode,
	QuorumMargin: alert.QuorumMargin,
	Recovery:     alert.Recovery,
	Relayed:      alert.Relayed,
}

// Codes lists all codes in the order of their names.
func Codes() []Code { return slices.Sorted(maps.Keys(alertKinds)) }

// AlertKind returns the kind of alert that a condition raises if it lasts, or "".
func (c Code) AlertKind() string { return alertKinds[c] }

// IsDeliberate reports whether a condition is what somebody has asked for. It does not make "skein doctor" or "skein why" fail.
func (c Code) IsDeliberate() bool { return c == NoReplica }

// Reason is one thing that is wrong. Its texts may quote a container: escape them for display.
type Reason struct {
	Code Code
	Text string
	// State is how bad it is. Healthy marks advice or a notice, such as a deploy that was rolled back.
	State State `json:",omitempty"`
	// Fix says what to do, in whole sentences.
	Fix string `json:",omitempty"`
	// Log is the line of the service's log that tells most, with its credentials hidden.
	Log string `json:",omitempty"`
	// Cause names another object whose condition explains this one, as Condition.Subject does.
	Cause string `json:",omitempty"`
	// Alert is the kind of alert that fires if it lasts.
	Alert string `json:",omitempty"`
}

// IsAdvice reports whether the reason leaves its object healthy. It then changes no exit code and no metric.
func (r Reason) IsAdvice() bool { return r.State == Healthy }

// Condition is a Reason with its object.
type Condition struct {
	Reason
	ObjectType string // node, service, stack, volume, certificate or cluster
	ObjectID   string
	Object     string // its name
	Stack      string `json:",omitempty"`
	// HeldUntil is set in the NodeDown of a node that fell silent together with many others. Until then it is not marked down, and keeps
	// its tasks.
	HeldUntil time.Time `json:",omitzero"`
	// DownSince is set in the NodeDown of a node that is marked down.
	DownSince time.Time `json:",omitzero"`
}

// Subject names the object with its type, as in "service shop_db".
func (c Condition) Subject() string {
	if c.ObjectType == "cluster" {
		return c.ObjectType
	}
	return c.ObjectType + " " + c.Object
}

// The rules below are shared with "skein doctor", which also applies them to a node that has no leader.

// DiskIsFull reports whether a disk has reached the percentage of alert.LabelDisk.
func DiskIsFull(used, size int64, percent int) bool {
	return size > 0 && 100*used >= int64(percent)*size
}

// RenewalIsOverdue reports whether a node should have renewed its certificate by now. Nodes do so before a fifth of the lifetime is left.
func RenewalIsOverdue(left, lifetime time.Duration) bool {
	return left < min(7*24*time.Hour, lifetime/10)
}

// LacksQuorumMargin reports whether the loss of one more of several managers would stop all writes.
func LacksQuorumMargin(managers, reachable int) bool {
	return managers > 1 && reachable <= managers/2+1
}

// KillNotice is how long a service counts as degraded after the kernel has killed one of its processes.
const KillNotice = 15 * time.Minute
