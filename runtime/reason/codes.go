package reason

// Other is a failure that has no code of its own.
const Other Code = "other"

// Why a task has no node.
const (
	// With the scheduler's codes, Node is the one that the task is bound to, if any, and Volume what binds it.
	NoNode        Code = "no-node" // none is up and active, or meets the constraints
	NoCPU         Code = "no-cpu"
	NoMemory      Code = "no-memory"
	NoResource    Code = "no-resource"  // Name: a kind of generic resource
	NoHostPort    Code = "no-host-port" // Name: "80/tcp"
	MaxReplicas   Code = "max-replicas"
	NoPlatform    Code = "no-platform"
	NoPlugin      Code = "no-plugin"     // Name
	VolumesApart  Code = "volumes-apart" // its volume group has Volume on Node, and another one on Other
	MembersApart  Code = "members-apart" // Name: its set, of which each suitable node has another member
	NetworkIsFull Code = "network-full"
)

// Why a task or a container does not start.
const (
	WaitsForVolume  Code = "waits-for-volume"
	BindSource      Code = "bind-source" // Name: the path that is missing
	Sysctl          Code = "sysctl"      // Name, with dots or slashes
	Ulimit          Code = "ulimit"      // Name: "nofile"
	PortTaken       Code = "port-taken"  // Name: "80/tcp"
	DiskFull        Code = "disk-full"
	NoSuchFile      Code = "no-such-file"
	UnknownUser     Code = "unknown-user" // or group
	CPULimit        Code = "cpu-limit"
	LogDriver       Code = "log-driver"
	Device          Code = "device"
	Template        Code = "template"
	NoCommand       Code = "no-command" // neither spec nor image names one
	CommandNotFound Code = "command-not-found"
	CommandNotRun   Code = "command-not-executable"
	CommandPlatform Code = "command-platform" // it is for another processor
	ImagePlatform   Code = "image-platform"   // Name: the platforms that the image is for
	ImageMissing    Code = "image-missing"    // Name: the image, if it holds project files
	ImageRefused    Code = "image-refused"    // by the cluster's policy; Name: the image
	RegistryLogin   Code = "registry-login"
	RegistryCA      Code = "registry-ca" // its certificate is not trusted
	RegistryPlain   Code = "registry-plain-http"
	RegistryTrouble Code = "registry" // Name: as for ImageMissing
)

// What is wrong with a task that runs, and why one has ended.
const (
	Paused           Code = "paused"
	OldSecrets       Code = "old-secrets"       // its secrets or configs could not be replaced
	NotListening     Code = "not-listening"     // on the target of a published port
	RouteUnreachable Code = "route-unreachable" // it does not listen where a route leads; Name: the port, while the task is starting
	Leaving          Code = "leaving"           // it is unhealthy, gets no new clients, and is about to be ended
	CheckFails       Code = "check-fails"       // it fails its health check and still gets clients; see Reason.Check
	Exited           Code = "exited"
	OutOfMemory      Code = "out-of-memory" // Node: the one that ran out, unless the task reached its own limit
	Unhealthy        Code = "unhealthy"
	ProbeNotRun      Code = "probe-not-executable"
	ProbeTimeout     Code = "probe-timeout"
)

// Why an update is in its state.
const (
	Rolling       Code = "rolling"
	Canary        Code = "canary"      // or blue/green: it may rightly wait for any time
	TaskFailed    Code = "task-failed" // Name: the task's id
	CanaryAborted Code = "canary-aborted"
	DeployFailed  Code = "deploy-failed"  // the service returns with its stack
	StackRollback Code = "stack-rollback" // the same, on request
	Requested     Code = "requested"
)

// Why a request fails, or a route has a problem.
const (
	NoDaemon           Code = "no-daemon" // the client gets no answer
	NoRoute            Code = "no-route"  // the daemon does not know the path
	NoLeader           Code = "no-leader"
	NotManager         Code = "not-manager"
	StackStopped       Code = "stack-stopped"
	DeployRunning      Code = "deploy-running" // another one of the same stack
	LevelTooLow        Code = "feature-level"
	UnknownToken       Code = "unknown-token"
	OutOfSequence      Code = "out-of-sequence"    // Name, where it is known: kind and id of the object that has changed
	ConnectionRefused  Code = "connection-refused" // Name: the address
	HostUnreachable    Code = "host-unreachable"   // Name: the address
	CertificateRefused Code = "certificate-refused"
	CertificateExpired Code = "certificate-expired" // or a clock is wrong
	TunnelBlocked      Code = "tunnel-blocked"      // Name: address and UDP port of the peer Node
	RouteTaken         Code = "route-taken"         // by an older service
	PauseLimit         Code = "pause-limit"         // a backup or standby round paused the app for as long as it may, and did not finish
)

// Ran reports whether a task has ended after its process ran.
func (c Code) Ran() bool {
	return c == Exited || c == OutOfMemory || c == Unhealthy || c == ProbeNotRun || c == ProbeTimeout
}

// Failure reports whether an update was paused or rolled back because something failed.
func (c Code) Failure() bool { return c == TaskFailed || c == CanaryAborted || c == DeployFailed }
