package tasktable

import (
	"net/netip"

	"skein/manager/api"
)

// Task is one unit of work of a service, bound for life to one node. Small and immutable; the spec lives in its service's revision.
type Task struct {
	ID         string
	ServiceID  string
	Slot       uint64 // 0 for global services
	Generation uint32
	Revision   uint64
	NodeID     string // empty until placed
	State      api.TaskState
	Desired    api.TaskState
	Version    uint64
	Created    int64 // unix nanos
	Updated    int64
	StartAfter int64
	Started    int64 // entry time of the first RUNNING report, 0 before
	// Restarts is nil when nothing of its slot counts.
	Restarts *api.Restarts
	// Status is nil until an agent or the scheduler said something.
	Status *api.TaskReport
	// Attachments and gateways are allocated with the placement.
	Attachments        []*api.Attachment
	Gateway4, Gateway6 netip.Addr
	// HostPorts are the host-mode ports it holds on its node.
	HostPorts []*api.PortConfig
}

// Live reports whether the task holds its node's resources and addresses: placed and not ended.
func (t *Task) Live() bool {
	return t.NodeID != "" && t.State >= api.TaskAssigned && !t.State.Terminal()
}
