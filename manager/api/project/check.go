package project

import (
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
)

// Check asks what the managers would refuse of services and networks, each by itself. It changes nothing, and needs neither images nor
// secrets: a client asks it before it builds. The keys are the client's own.
type Check struct {
	Services map[string]*swarm.ServiceSpec     `json:",omitempty"` // secrets and configs are named, without ids
	Networks map[string]*network.CreateRequest `json:",omitempty"`
	// NewEnvFiles is that of Review. It lets a client meet the gate's rule before it builds images.
	NewEnvFiles NewEnvFiles `json:",omitzero"`
}

// Refusals answers a Check: the reason, by the key of each object that would be refused.
type Refusals struct {
	Services map[string]string `json:",omitempty"`
	Networks map[string]string `json:",omitempty"`
	// Labels has, for each service that is refused because of a setting, its label or group.
	Labels map[string]string `json:",omitempty"`
	// Risks are those that a plan would find in NewEnvFiles.
	Risks []Risk `json:",omitempty"`
}
