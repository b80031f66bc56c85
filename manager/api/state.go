package api

// TaskState is a task's state or desired state. States only grow; numbers leave gaps of 64 so that states can be inserted.
type TaskState uint32

// The task states, in order.
const (
	TaskNew       TaskState = 0
	TaskPending   TaskState = 64
	TaskAssigned  TaskState = 192
	TaskAccepted  TaskState = 256
	TaskPreparing TaskState = 320
	TaskReady     TaskState = 384
	TaskStarting  TaskState = 448
	TaskRunning   TaskState = 512
	TaskComplete  TaskState = 576
	TaskShutdown  TaskState = 640
	TaskFailed    TaskState = 704
	TaskRejected  TaskState = 768
	TaskRemove    TaskState = 800
	TaskOrphaned  TaskState = 832
)

var taskStateNames = map[TaskState]string{
	TaskNew: "new", TaskPending: "pending", TaskAssigned: "assigned", TaskAccepted: "accepted", TaskPreparing: "preparing",
	TaskReady: "ready", TaskStarting: "starting", TaskRunning: "running", TaskComplete: "complete", TaskShutdown: "shutdown",
	TaskFailed: "failed", TaskRejected: "rejected", TaskRemove: "remove", TaskOrphaned: "orphaned",
}

// String is the name the Docker API uses for the state.
func (s TaskState) String() string {
	if n, ok := taskStateNames[s]; ok {
		return n
	}
	return "unknown"
}

// Terminal reports whether nothing runs any more in this observed state.
func (s TaskState) Terminal() bool { return s > TaskRunning }

// Formats and levels of the log. Each entry and snapshot carries both, so that a manager of an older version stops instead of misreading them.
const (
	// FormatV1 is the layout of Entry and of snapshot chunks.
	FormatV1 = 1
	// FeatureLevel is the highest level this binary writes and reads.
	FeatureLevel = 15
	// MinLevel is the level of the previous release, since each minor release has a new one. This binary works beside nodes that know
	// it, and leads no cluster below it. It still opens what was stored at any lower level.
	MinLevel = FeatureLevel - 1
	// PreviousRelease is the version that goes with MinLevel: the oldest client or daemon that this binary talks to.
	PreviousRelease = "0.16.0"
)

// LevelAdvice ends the errors of what needs a higher feature level than the cluster has.
const LevelAdvice = `upgrade all managers, then run "skein swarm upgrade --finish"`

// MeshTable is the name of the table that carries nodes and published ports; other tables are named by network id.
const MeshTable = "mesh"

// Bounds that both ends of a connection check.
const (
	MaxNodeAddrs     = 64      // addresses of one node
	MaxSpecBytes     = 1 << 20 // of one object's spec JSON
	MaxMessageBytes  = 4 << 20 // of one gRPC message
	MaxStatusReports = 1000    // of one StatusBatch
	ListPageBytes    = 1 << 20 // of the objects of one answer to a list request, but for the last of them
)

// CryptPort is WireGuard's UDP port. Older nodes use the next one too.
const CryptPort = 51840

// Expecting returns the change that fails its transaction unless an object has a version. Version 0: unless it does not exist.
func Expecting(kind, id string, version uint64) *Change {
	return &Change{Kind: &Change_Expect{Expect: &Expect{Kind: kind, Id: id, Version: version}}}
}
