package lineage

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specfields"
)

// EncodeSpec returns a spec as it is stored.
func EncodeSpec(spec swarm.ServiceSpec) []byte {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err) // the types of the API are JSON types
	}
	return b
}

// ReplacesTasks reports whether an update from one spec to another needs new tasks.
func ReplacesTasks(from, to *swarm.ServiceSpec) bool {
	return specfields.Fingerprint(from) != specfields.Fingerprint(to)
}

// SameTemplate reports whether two task templates mean the same. Unlike ReplacesTasks it counts placement constraints, and knows nothing
// of published ports and the versions of secrets, which are not in a template.
func SameTemplate(a, b swarm.TaskSpec) bool {
	if reflect.DeepEqual(a, b) { // The usual case needs no fingerprints.
		return true
	}

	sameConstraints := slices.Equal(cmp.Or(a.Placement, &swarm.Placement{}).Constraints, cmp.Or(b.Placement, &swarm.Placement{}).Constraints)
	return sameConstraints && !ReplacesTasks(&swarm.ServiceSpec{TaskTemplate: a}, &swarm.ServiceSpec{TaskTemplate: b})
}

// SameMounts reports whether the tasks of two specs mount the same.
func SameMounts(a, b *swarm.ServiceSpec) bool {
	onlyMounts := func(spec *swarm.ServiceSpec) swarm.TaskSpec {
		if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
			return swarm.TaskSpec{}
		}
		return swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: spec.TaskTemplate.ContainerSpec.Mounts}}
	}
	return SameTemplate(onlyMounts(a), onlyMounts(b))
}
