package tasks

import (
	"context"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
)

// ClusterVolumes gives tasks their cluster volumes, and CSI drivers their directories; agent/volumes/csinode implements it.
type ClusterVolumes interface {
	Resolve(ctx context.Context, task string, mounts []mount.Mount) ([]mount.Mount, error)
	Await(ctx context.Context, task string, mounts []mount.Mount) error
	DriverMounts(task string, d volume.Driver) ([]mount.Mount, error)
	RemoveDriver(task string) error
}

func (t *controller) hasClusterVolumes() bool {
	return t.ClusterVolumes != nil && len(volume.ClusterMounts(t.spec.ContainerSpec)) > 0
}

// addClusterVolumes completes the request of a task that has cluster volumes, or is their driver.
func (t *controller) addClusterVolumes(ctx context.Context, req container.CreateRequest) (err error) {
	hc := req.HostConfig
	if t.hasClusterVolumes() {
		if hc.Mounts, err = t.ClusterVolumes.Resolve(ctx, t.a.TaskId, hc.Mounts); err != nil {
			return err
		}
	}
	own, err := t.driverMounts()
	if own == nil {
		return err
	}
	hc.Mounts = slices.DeleteFunc(hc.Mounts, func(m mount.Mount) bool { return m.Type == mount.TypeVolume && m.Target == own[0].Target }) // of the image
	for _, m := range own {                                                                                                               // as binds in Docker's short form, which the cluster does not take for data
		bind := m.Source + ":" + m.Target
		if m.BindOptions != nil {
			bind += ":" + string(m.BindOptions.Propagation)
		}
		hc.Binds = append(hc.Binds, bind)
	}
	const endpoint = "CSI_ENDPOINT="
	if !slices.ContainsFunc(req.Config.Env, func(v string) bool { return strings.HasPrefix(v, endpoint) }) {
		req.Config.Env = append(req.Config.Env, endpoint+"unix://"+volume.DriverOf(t.spec.ContainerSpec).Socket)
	}
	return nil
}

func (t *controller) driverMounts() ([]mount.Mount, error) {
	if d := volume.DriverOf(t.spec.ContainerSpec); d.Name != "" && t.ClusterVolumes != nil {
		return t.ClusterVolumes.DriverMounts(t.a.TaskId, d)
	}
	return nil, nil
}

// awaitClusterVolumes returns nil when the container may start.
func (t *controller) awaitClusterVolumes(ctx context.Context, hc *container.HostConfig) error {
	if _, err := t.driverMounts(); err != nil || !t.hasClusterVolumes() { // the machine may have been restarted
		return err
	}
	return t.ClusterVolumes.Await(ctx, t.a.TaskId, hc.Mounts)
}
