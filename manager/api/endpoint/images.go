package endpoint

import "time"

// ClusterImage is a name of the cluster with what it means.
type ClusterImage struct {
	Name, Digest string
	How          string // the verb that gave the name: "load", "build", …
	Node         string // hostname of the node where that was done
	ByManager    bool   // else a registry's word comes first
	At           time.Time
	Nodes        []string // hostnames of those that have the image
	// NeededBy says in words what the image is kept for, such as the rollback of a removed stack. Only an image that the answering
	// manager has itself has it.
	NeededBy string `json:",omitempty"`
}

// ClusterRegistry is a registry that the cluster has a credential for. The secret is in no answer.
type ClusterRegistry struct {
	Host          string
	Username      string `json:",omitempty"`
	Helper        string `json:",omitempty"` // managers ask docker-credential-HELPER
	CloudIdentity bool   `json:",omitempty"` // they, or it, may ask the cloud's metadata address who their machine is
	UpdatedAt     time.Time
}

// ClusterLogin gives the cluster a credential: a password or a key of the registry's cloud, the name of a credential helper, or the identity of the
// managers' machines in the cloud.
type ClusterLogin struct {
	Host, Username, Password string
	Helper                   string
	CloudIdentity            bool
}

// RegistryToken lets a client into a node's registry. The secret itself is only in the answer to its making.
type RegistryToken struct {
	ID          string
	Secret      string `json:",omitempty"`
	SHA256      []byte `json:",omitempty"` // of the secret
	Description string `json:",omitempty"`
	ReadOnly    bool   `json:",omitempty"` // it may pull, not push or delete
	Scope       string `json:",omitempty"` // "cluster": every node takes it; "node": this one
	CreatedAt   time.Time
	ExpiresAt   *time.Time `json:",omitempty"`
}

// RegistryTokenRequest asks for a token.
type RegistryTokenRequest struct {
	Description string
	ReadOnly    bool
	TTL         time.Duration // nanoseconds; 0: for ever
}

// RegistryPruneRequest asks for a clean-up.
type RegistryPruneRequest struct {
	Age time.Duration // nanoseconds
}

// RegistryPruned is what a clean-up deleted: NAME@DIGEST.
type RegistryPruned struct{ Deleted []string }
