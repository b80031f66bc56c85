package dispatcher

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/hostname"
	"skein/manager/volumes"
)

// labelsForNodes returns the labels of a service, without the mark for stable host names if two running tasks could get the same name.
// If an anonymous volume would prevent that, the mark becomes conditional, because only the node knows the image's volumes.
// The stored mark stays, so the names return with a revision whose tasks do not overlap.
func labelsForNodes(spec *swarm.ServiceSpec) map[string]string {
	mark := spec.Labels[hostname.Label]
	if mark == "" || !volumes.MayOverlap(spec, false) {
		return spec.Labels
	}

	labels := maps.Clone(spec.Labels)
	delete(labels, hostname.Label)
	if !volumes.MayOverlap(spec, true) {
		labels[hostname.LabelIfAnonymousData] = mark
	}
	return labels
}
