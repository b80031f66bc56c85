package tasks

import (
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/hostname"
	"skein/manager/api/volume"
)

// setStableHostname gives a container with a volume the host name of its slot, if its service has such names. hasLocalData covers the
// image's volumes and binds, which the mounts of the spec do not tell.
func (t *controller) setStableHostname(req container.CreateRequest, hasLocalData bool) {
	hasVolume := hasLocalData || slices.ContainsFunc(t.spec.ContainerSpec.Mounts, isWritableVolume)
	if !hasVolume || t.onHost() || req.HostConfig.UTSMode.IsHost() {
		return
	}

	task := hostname.Task{Service: t.a.ServiceName, Container: t.spec.ContainerSpec, Slot: t.a.Slot, NodeID: t.a.NodeId}
	task.HasAnonymousData = slices.ContainsFunc(req.HostConfig.Mounts, t.isAnonymousData)
	_ = json.Unmarshal(t.a.ServiceLabelsJson, &task.ServiceLabels) // A service may have no labels.
	if name := hostname.Of(task); name != "" {
		req.Config.Hostname = name
	}
}

// isAnonymousData reports whether a mount is an anonymous volume that claimData has given to the slot, and no cache.
func (t *controller) isAnonymousData(m mount.Mount) bool {
	isKept := m.VolumeOptions != nil && m.VolumeOptions.Labels[volume.LabelUnnamed] != ""
	return isKept && !volume.IsCache(t.spec.ContainerSpec, m.Target)
}

func isWritableVolume(m mount.Mount) bool {
	return !m.ReadOnly && (m.Type == mount.TypeVolume || m.Type == mount.TypeCluster)
}
