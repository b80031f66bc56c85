package health

// Survival says what the loss of one machine would do to a service. It is a forecast, and has no effect on the service's State.
type Survival struct {
	// Nodes are the host names of the nodes that have its tasks.
	Nodes []string
	// Survives is set if, whichever machine is lost, at least one task runs afterwards, on its data and without a person.
	Survives bool
	// Risks has one entry for each node whose loss stops the service.
	Risks []Risk `json:",omitempty"`
	// StartsEmpty lists the paths in its containers whose files a task leaves behind when it fails over.
	StartsEmpty []string `json:",omitempty"`
	// Colocated says why all of its several replicas must run on one node, and how to spread them. It is empty if they need not.
	Colocated string `json:",omitempty"`
}

// Risk is a node whose loss stops a service.
type Risk struct {
	Node  string // the host name
	Cause RiskCause
	// Text explains the cause, and Fix is one way out.
	Text, Fix string
	// Slot is set if only this replica stops. The others run on without its files.
	Slot uint64 `json:",omitempty"`
}

// RiskCause is why a service does not survive the loss of a node.
type RiskCause string

// The causes of a Risk.
const (
	RiskOnlyMachine     RiskCause = "only-machine"      // the cluster has no other
	RiskQuorum          RiskCause = "quorum"            // without a leader nothing is rescheduled, and leases may end
	RiskNoStandby       RiskCause = "no-standby"        // its data is only on that node
	RiskManualFailover  RiskCause = "manual-failover"   // its standby copy needs a person
	RiskStandbyNotReady RiskCause = "standby-not-ready" // automatic failover is on, and would be refused now
	RiskVolumeGroup     RiskCause = "volume-group"      // it follows services whose data stays on that node
	RiskClusterVolume   RiskCause = "cluster-volume"    // no other node can take its cluster volume
	RiskNoOtherNode     RiskCause = "no-other-node"     // constraints, ports or reservations rule the others out
	RiskNotRestarted    RiskCause = "not-restarted"     // its restart policy replaces no task
)
