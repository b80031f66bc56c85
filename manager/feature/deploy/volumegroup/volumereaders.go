// This file keeps the replicas of a service beside an external volume that it only reads, and that another stack writes. On any other
// node a replica would get an empty volume of the same name.

package volumegroup

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// groupReader gives a service that is in no group of its own stack the group of an external volume, if it is to follow one.
// A group needs no member in the writer's stack, since its tasks go wherever the data of their volumes is.
func groupReader(tx store.ReadTx, spec *swarm.ServiceSpec) {
	if !mayFollowVolume(spec) {
		return
	}

	// The choice is made once, when the mount is new. Otherwise a change in another stack would make an unchanged file a change.
	if deployed := tx.ServiceByName(spec.Name); deployed != nil {
		if name := deployed.Spec.Labels[store.LabelVolumeGroup]; slices.Contains(ledger.ExternalVolumesOf(spec), name) {
			spec.Labels[store.LabelVolumeGroup] = name
			return
		}
	}

	for _, name := range newExternalVolumes(tx, spec) {
		if canRunBeside(tx, spec, name) && IsWrittenByOtherStack(tx, spec.Labels[api.StackLabel], name) {
			spec.Labels[store.LabelVolumeGroup] = name
			return
		}
	}
}

// mayFollowVolume reports whether a service only reads its named volumes, and leaves the nodes of its replicas to Skein.
func mayFollowVolume(spec *swarm.ServiceSpec) bool {
	if !mayJoin(spec) || spec.Labels[store.LabelVolumeGroup] != "" || volumes.SpreadsReplicas(spec) {
		return false
	}
	return !slices.ContainsFunc(store.LocalVolumes(spec), func(name string) bool {
		return volume.IsTemplate(name) || WritesVolume(spec, name)
	})
}

// newExternalVolumes returns those that the deployed service does not mount yet.
func newExternalVolumes(tx store.ReadTx, spec *swarm.ServiceSpec) []string {
	var mounted []string
	if deployed := tx.ServiceByName(spec.Name); deployed != nil {
		mounted = store.LocalVolumes(deployed.Spec)
	}
	return slices.DeleteFunc(ledger.ExternalVolumesOf(spec), func(name string) bool { return slices.Contains(mounted, name) })
}

// canRunBeside reports whether a volume has exactly one copy, on a node where a service may run and finds all of its other data.
// The spec of an external volume does not say that it is NFS, but nodes report no copy of such a volume.
func canRunBeside(tx store.ReadTx, spec *swarm.ServiceSpec, name string) bool {
	catalog := volumes.Open(tx, nil)
	copies := catalog.Data(name)
	if len(copies) != 1 || len(catalog.Shared(name)) != 1 {
		return false
	}
	node := tx.Node(copies[0].Node)
	if node == nil || !placement.Fits(spec, node) {
		return false
	}

	isElsewhere := func(cp *volumes.Copy) bool { return cp.Node != node.Id }
	for _, need := range volumes.Needs(spec, "", 1) {
		shared := catalog.Shared(need.Name)
		// Placement would tie the group to the node of any other service that mounts such a volume.
		mayBeNFS := need.Kind == volume.Named && len(shared) == 0
		if mayBeNFS || slices.ContainsFunc(shared, isElsewhere) {
			return false
		}
	}
	return true
}

// IsWrittenByOtherStack reports whether a service outside a stack mounts a volume writable. One that is stopped counts too.
func IsWrittenByOtherStack(tx store.ReadTx, stack, name string) bool {
	return slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return svc.Spec.Labels[api.StackLabel] != stack && WritesVolume(svc.Spec, name)
	})
}

func WritesVolume(spec *swarm.ServiceSpec, name string) bool {
	container := spec.TaskTemplate.ContainerSpec
	return container != nil && slices.ContainsFunc(container.Mounts, func(m mount.Mount) bool {
		return m.Type == mount.TypeVolume && m.Source == name && !m.ReadOnly
	})
}
