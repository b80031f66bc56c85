package endpoint

// Removal is what depends on a node that is to leave the cluster, or on the roles of the nodes that stay.
type Removal struct {
	// Services have a suitable node now, but none that stays and suits them in either role.
	Services []ServiceAtRisk `json:",omitempty"`
	// Standbys has each volume with a standby copy.
	Standbys []StandbyAtRisk `json:",omitempty"`
	// Images are the cluster's own that a service or a rollback needs, and that no other node has yet, as REPOSITORY@DIGEST.
	Images []string `json:",omitempty"`
}

// SuitableNodes has the IDs of the nodes that stay and are suitable, by the role that they would need.
type SuitableNodes struct {
	AsManager []string `json:",omitempty"`
	AsWorker  []string `json:",omitempty"`
}

// ServiceAtRisk says where a service can run after a removal.
type ServiceAtRisk struct {
	Name        string
	Nodes       SuitableNodes
	Constraints []string `json:",omitempty"`
	// Volume ties it to a node that stays.
	Volume string `json:",omitempty"`
	// OnLeavingNode is set if it has tasks or data on the node that leaves, and on no other.
	OnLeavingNode bool `json:",omitempty"`
}

// StandbyAtRisk says where a volume and its standby copy can be after a removal. They need two nodes.
type StandbyAtRisk struct {
	Volume string
	Nodes  SuitableNodes
	// OnLeavingNode is set if the standby copy is on the node that leaves.
	OnLeavingNode bool `json:",omitempty"`
}
