package ledger

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/stackvolume"
)

// A deployer's requests get a label on their volume mounts, which has the node check that each volume is the stack's. An admin's do not.
// That label alone is no reason to write a service. But whatever a deploy writes or runs has the label as it was sent.

// WithoutDeployerLabel returns a copy of a spec, which may be nil, as an admin would have sent it.
func WithoutDeployerLabel(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	plain := Clone(spec)
	if plain == nil || plain.TaskTemplate.ContainerSpec == nil {
		return plain
	}

	for _, m := range plain.TaskTemplate.ContainerSpec.Mounts {
		if m.VolumeOptions != nil {
			delete(m.VolumeOptions.Labels, stackvolume.Label)
		}
	}
	return plain
}

// SameApartFromSender reports whether two specs differ at most in the deployer's label.
func SameApartFromSender(a, b *swarm.ServiceSpec) bool {
	return SameSpec(WithoutDeployerLabel(a), WithoutDeployerLabel(b))
}
