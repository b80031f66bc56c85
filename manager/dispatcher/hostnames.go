package dispatcher

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostname"
	"skein/manager/volumes"
)

// labelsForNodes returns the labels of a service, without the mark for stable host names if two running tasks could get the same name.
// The stored mark stays, so the names return with a revision whose tasks do not overlap.
func labelsForNodes(spec *swarm.ServiceSpec) map[string]string {
	if spec.Labels[hostname.Label] == "" || !volumes.MayOverlap(spec) {
		return spec.Labels
	}

	labels := maps.Clone(spec.Labels)
	delete(labels, hostname.Label)
	return labels
}
