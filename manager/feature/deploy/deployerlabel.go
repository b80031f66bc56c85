package deploy

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/stackvolume"
	"skein/manager/lineage"
	"skein/manager/store"
)

// A deployer's requests get a label on their volume mounts, which has the node check that each volume is the stack's. An admin's do not.
// That label alone is no reason to write a service. But whatever a deploy writes or runs has the label as it was sent.

// withoutDeployerLabel returns a copy of a spec, which may be nil, as an admin would have sent it.
func withoutDeployerLabel(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	plain := clone(spec)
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

// sameApartFromSender reports whether two specs differ at most in the deployer's label.
func sameApartFromSender(a, b *swarm.ServiceSpec) bool {
	return sameSpec(withoutDeployerLabel(a), withoutDeployerLabel(b))
}

// deployerLabelMayBlock reports whether a service has the label, and a task that its node did not start. The fix for a refused volume is to
// deploy the same file as an admin or with a grant, so that deploy must remove the label.
func deployerLabelMayBlock(tx store.ReadTx, svc *store.Service) bool {
	if sameSpec(svc.Spec, withoutDeployerLabel(svc.Spec)) {
		return false
	}

	upToDate := lineage.UpToDate(tx, svc)
	return slices.ContainsFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool {
		neverStarted := t.State == api.TaskRejected || t.State == api.TaskFailed && t.Started == 0
		return neverStarted && upToDate(t)
	})
}
