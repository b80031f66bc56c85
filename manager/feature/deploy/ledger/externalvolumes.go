package ledger

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file says which volumes a stack has given up. A volume keeps the label of the stack that has created it, so only the mounts tell
// that the file has since declared it external, which is how Compose users protect a database.

// ExternalVolumes returns the names, or templates of names, that a stack mounts as external. Those are the ones of its services, and
// those that were external in the last revision that had them.
func ExternalVolumes(tx store.ReadTx, stack string) (external []string) {
	for _, svc := range ServicesOf(tx, stack) {
		external = append(external, borrowedVolumes(svc.Spec)...)
	}

	ownSince := map[string]bool{}
	for _, rec := range History(tx, stack) {
		specs := Revisions.Get(tx, rec.ID).Value.AllSpecs()
		for _, spec := range specs {
			external = append(external, slices.DeleteFunc(borrowedVolumes(spec), func(name string) bool { return ownSince[name] })...)
		}

		// A deploy that was rolled back can protect a volume, but not end its protection.
		if rec.State == project.RolledBack {
			continue
		}
		for _, spec := range specs {
			for _, name := range slices.Concat(store.LocalVolumes(spec), declaredClusterVolumes(spec)) {
				ownSince[name] = true // If it is external here, it is listed already.
			}
		}
	}

	slices.Sort(external)
	return slices.Compact(external)
}

// historyProtectsVolume reports whether "stack rm -v" would delete more once the history of a removed stack is forgotten.
func historyProtectsVolume(tx store.ReadTx, stack string) (protects bool) {
	// What does not decode is no matter of the deploy that asks.
	_ = store.Try(func() {
		catalog := volumes.Open(tx, nil)
		isCreatedByStack := func(cp *volumes.Copy) bool { return cp.Stack == stack }
		protects = slices.ContainsFunc(ExternalVolumes(tx, stack), func(name string) bool {
			return slices.ContainsFunc(catalog.Copies(name), isCreatedByStack)
		})
	})
	return protects
}

// borrowedVolumes is ExternalVolumesOf with the cluster volumes that a service does not declare.
func borrowedVolumes(spec *swarm.ServiceSpec) []string {
	names := ExternalVolumesOf(spec)
	declared := declaredClusterVolumes(spec)
	for _, m := range volume.ClusterMounts(spec.TaskTemplate.ContainerSpec) {
		if !slices.Contains(declared, m.Source) {
			names = append(names, m.Source)
		}
	}
	return names
}

func declaredClusterVolumes(spec *swarm.ServiceSpec) (names []string) {
	declared, _ := volume.Declared(spec.Labels) // checked when they were set
	for _, request := range declared {
		names = append(names, request.Name)
	}
	return names
}

// ExternalVolumesOf returns the named volumes of a service that its stack does not create. Their mounts lack the stack's label.
func ExternalVolumesOf(spec *swarm.ServiceSpec) []string {
	return slices.DeleteFunc(store.LocalVolumes(spec), func(name string) bool {
		return slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool {
			return m.Source == name && m.VolumeOptions != nil && m.VolumeOptions.Labels[api.StackLabel] != ""
		})
	})
}
