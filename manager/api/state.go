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
	FeatureLevel = 14
	// MinLevel is the level of the previous release, since each minor release has a new one. This binary works beside nodes that know
	// it, and leads no cluster below it. It still opens what was stored at any lower level.
	MinLevel = FeatureLevel - 1
	// PreviousRelease is the version that goes with MinLevel: the oldest client or daemon that this binary talks to.
	PreviousRelease = "0.15.0"
	// LevelHistory is the level from which services keep all their revisions with their registry credentials, writes name their authors, nodes know since when they
	// have their status, and restarts are counted on tasks.
	LevelHistory = 2
	// LevelPacked is the level from which changes of many tasks are packed in the log, and tasks are columns of snapshots.
	LevelPacked = 3
	// LevelPlacement is the level from which placements claim generic resources and give volumes a home, tasks are asked to move, and
	// desires have reasons.
	LevelPlacement = 3
	// LevelMembers is the level from which the root certificate can be replaced, join tokens be limited, and clusters have more than 4,094 nodes.
	LevelMembers = 3
	// LevelNetworks is the level from which networks have further ranges, address options and an MTU, standalone containers have addresses on
	// them, and nodes have keys of encrypted networks.
	LevelNetworks = 4
	// LevelImages is the level from which the cluster has names of images of its own and a trust policy for images.
	LevelImages = 5
	// LevelTasks is the level of nodes that run tasks with an image that only other nodes of the cluster have, keep logs without a bound, and
	// know the labels of services in templates.
	LevelTasks = 5
	// LevelRecovery is the level from which a cluster that lost its majority of managers can be recovered, which gives it a new generation.
	LevelRecovery = 5
	// LevelPreferences is the level from which placement preferences spread over other attributes than labels.
	LevelPreferences = 5
	// LevelUsers is the level from which the cluster has users and their tokens.
	LevelUsers = 5
	// LevelDeploys is the level from which the cluster keeps documents: deploys, routes, certificates, schedules and its own decisions.
	LevelDeploys = 6
	// LevelVolumeGroups is the level from which all managers keep services that share local volumes on one node.
	LevelVolumeGroups = 7
	// LevelGates is the level of managers and nodes that keep clients out where a spec says so: published ports have host addresses, and
	// routes have passwords, lists of addresses, redirects and customers' domains. An older one would ignore these, and let everybody in.
	// From it on the cluster can encrypt all traffic, and nodes have sites.
	LevelGates = 8
	// LevelRollouts is the level of managers that keep what a true verdict and a safe rollback need, and of nodes that say why a task ended
	// and confirm that one still runs.
	LevelRollouts = 9
	// LevelConditions is the level of managers that keep and heed the conditions of nodes.
	LevelConditions = 9
	// LevelData is the level of managers that treat anonymous volumes and project folders as volumes of their stack, and of nodes that
	// switch spares in, copy project folders and report what is unwritten.
	LevelData = 10
	// LevelCallers is the level of managers that heed skein.hold.timeout, and whose verdicts allow for a caller that changes with its
	// backends and for nodes that were down.
	LevelCallers = 11
	// LevelStops is the level of managers that keep a stopped stack stopped.
	LevelStops = 11
	// LevelLocalData is the level of managers and nodes that keep a task with the folder that its volume binds, and a standby copy that is
	// ahead of its volume.
	LevelLocalData = 12
	// LevelQueues is the level of managers and nodes that queue requests, buffer uploads and list recent requests.
	LevelQueues = 12
	// LevelTokenAlerts is the level of managers that record which tokens are in use, and show the alerts of tokens only to admins.
	LevelTokenAlerts = 12
	// LevelRetries is the level of managers that retry an update in the slots where it has failed, and that keep the last good version
	// running while an update fits no node.
	LevelRetries = 13
	// LevelTargets is the level of managers and nodes that give each task behind a published port a target of its own, and that know of
	// listeners which no file declares.
	LevelTargets = 13
	// LevelSafeDefaults is the level of managers that protect data by default, and of nodes that report what those managers need to know
	// about their volumes and tasks.
	LevelSafeDefaults = 14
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
