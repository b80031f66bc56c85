// Package alert has what the routes /skein/alerts and /skein/receivers take and give. Alerts and receivers are stored in this form too.
package alert

import (
	"time"

	"skein/manager/api/setting"
)

// The kinds of alerts.
const (
	NodeDown     = "node-down"
	CrashLoop    = "crash-loop"
	Disk         = "disk"
	Certificate  = "certificate"
	QuorumMargin = "quorum-margin"
	FailedDeploy = "failed-deploy"
	Volume       = "volume"
	Backup       = "backup"
	Standby      = "standby"
	Failover     = "failover"
	Recovery     = "recovery"
	ClonedNode   = "cloned-node"
	ServiceDown  = "service-down"
	Requests     = "requests"
	Cron         = "cron"
	Memory       = "memory"
	VolumeSplit  = "volume-split"
	Unhealthy    = "unhealthy"
	NodeUnfit    = "node-unfit"
	NodeTooOld   = "node-too-old"
	Dependency   = "dependency"
	Relayed      = "relayed"
)

// Kinds lists the kinds of alerts.
func Kinds() []string {
	return []string{
		NodeDown, CrashLoop, Disk, Certificate, QuorumMargin, FailedDeploy, Volume, Backup, Standby, Failover, Recovery, ClonedNode,
		NodeUnfit, NodeTooOld, Dependency, ServiceDown, Requests, Cron, Memory, VolumeSplit, Unhealthy, Relayed,
	}
}

// The states of an alert, which are also the actions of its events.
const (
	Firing   = "firing"
	Resolved = "resolved"
)

// EventType is the type of the events of alerts.
const EventType = "alert"

// ObjectToken is the ObjectType of the alert of a token or client certificate. Only admins see it, since only they may list tokens.
const ObjectToken = "token"

// AttributeObjectType is the attribute of an event that has the ObjectType of its alert.
const AttributeObjectType = "object-type"

// Alert is one period in which a condition held.
type Alert struct {
	ID         string // the same when it fires and when it is resolved
	Kind       string
	State      string
	ObjectType string // node, service, stack, volume, certificate, token or cluster
	ObjectID   string
	Object     string // its name
	Stack      string `json:",omitempty"`
	Message    string // the cause and figures as they were last seen, with a line of the log
	FiredAt    time.Time
	ResolvedAt time.Time `json:",omitzero"`
	Silenced   bool      `json:",omitempty"` // in lists

	Code string `json:",omitempty"` // of the health.Condition with which it fired
	// Cause names the object at the root of the trouble, such as "service shop_db". Outage is set if a service was down when it fired.
	Cause  string `json:",omitempty"`
	Outage bool   `json:",omitempty"`
	// PartOf is an earlier alert with the same cause. Whoever is told of that one is not told of this one.
	PartOf Ref `json:",omitzero"`
}

// Ref points to an alert.
type Ref struct{ ID, Kind string }

// Silence keeps alerts from firing for a time.
type Silence struct {
	ID     string
	Object string `json:",omitempty"` // the name of an alert's object or stack; empty: all
	Kind   string `json:",omitempty"` // empty: all
	Stack  string `json:",omitempty"` // only alerts of this stack; a deployer's silence always has one
	Until  time.Time
	Author string
}

// SilenceRequest asks for a Silence.
type SilenceRequest struct {
	Object, Kind string `json:",omitempty"`
	For          time.Duration
	// Stack limits the silence to the alerts of one stack. For a deployer it is filled in from Object.
	Stack string `json:",omitempty"`
}

// LabelDisk of the cluster is the percentage of a node's disk from which it has an alert.
const LabelDisk = "skein.alerts.disk"

// DiskPercent reads the value of LabelDisk; nothing is the default.
func DiskPercent(value string) (int, error) { return setting.AlertsDisk.Parse(value) }

// Receiver is a webhook or a mail server that gets alerts.
type Receiver struct {
	Name string
	// URL is http(s)://HOST/PATH or smtp(s)://[USER:PASSWORD@]HOST[:PORT]. Answers have only its scheme and host, and a webhook's #format=NAME.
	URL   string
	From  string   `json:",omitempty"` // of mail
	To    []string `json:",omitempty"`
	Kinds []string `json:",omitempty"` // empty: all
	// Stacks limits it to the alerts of these stacks. A name may have the wildcard *. Empty: all alerts, also those of nodes.
	Stacks []string `json:",omitempty"`
	// Heartbeat, if set, is how often the receiver is told that the cluster has a leader. It then gets no alerts.
	Heartbeat time.Duration `json:",omitempty"`
	// Root has certificates in PEM to trust for a mail server instead of the system's. With Insecure any certificate is taken.
	Root     string `json:",omitempty"`
	Insecure bool   `json:",omitempty"`
}

// Notification is the body of a webhook.
type Notification struct {
	Text    string `json:"text"` // a line for each alert, under the key that chat services show
	Cluster string // its id
	Alerts  []Alert
}
