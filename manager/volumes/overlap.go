package volumes

import (
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// MayOverlap reports whether an update or a move may run two tasks of a slot at once, for a service that has a volume. It reads only the
// spec, so all tasks of a revision get the same answer, whatever has been written meanwhile.
//
// The spec does not tell the volumes of the image, so the caller says whether the slot has an anonymous volume that is no cache. That
// counts as written: the slot becomes a sole writer with its first write, and until then it has no data that an overlap could harm.
func MayOverlap(spec *swarm.ServiceSpec, hasAnonymousData bool) bool {
	if spec.Labels[memberset.Label] != "" {
		return false
	}
	if movesStartFirst(spec) {
		return true
	}

	startFirst := func(u *swarm.UpdateConfig) bool { return u != nil && u.Order == swarm.UpdateOrderStartFirst }
	drainsStartFirst := swarm.UpdateOrder(setting.DrainOrder.Get(spec.Labels)) == swarm.UpdateOrderStartFirst
	asksForOverlap := startFirst(spec.UpdateConfig) || startFirst(spec.RollbackConfig) || drainsStartFirst || hasCanary(spec)

	anonymous := ""
	if hasAnonymousData {
		anonymous = "an anonymous volume"
	}
	return asksForOverlap && soleWriter(spec, anonymous) == ""
}

// movesStartFirst reports whether no data keeps a service's tasks from being rebalanced, which starts the successor first.
func movesStartFirst(spec *swarm.ServiceSpec) bool {
	if isGlobal(spec) {
		return false
	}
	if spec.Labels[store.LabelVolumeHome] == "off" {
		return true
	}

	mounts := containerOf(spec).Mounts
	hasVolume := slices.ContainsFunc(mounts, func(m mount.Mount) bool { return m.Type == mount.TypeVolume || m.Type == mount.TypeCluster })
	hasOnlyRemoteVolumes := hasVolume && !slices.ContainsFunc(mounts, volume.IsLocal)
	rebalance := spec.Labels[setting.Prefix+"rebalance"]
	isRebalanced := rebalance != "off" && (rebalance != "" || !isSingle(spec))
	return hasOnlyRemoteVolumes && isRebalanced
}
