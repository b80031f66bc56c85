package control

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/runflags"
	"skein/manager/api/setting"
	"skein/manager/control/check"
	"skein/manager/store"
)

// checkLevel refuses what an older manager would get wrong: it would place a task with run flags on a node that ignores them, give a volume
// with a size no home, and split a volume group.
func checkLevel(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	c, level := spec.TaskTemplate.ContainerSpec, tx.Cluster().GetFeatureLevel()
	if err := cmp.Or(checkTextLevel(spec, level), check.ClusterVolumeLevel(spec, level)); err != nil {
		return err
	}
	if level >= api.LevelTasks || c == nil || c.Labels[runflags.Label] == "" && !slices.ContainsFunc(c.Mounts, hasSize) {
		return check.LabelLevel(setting.Service, spec.Labels, level)
	}
	return api.LevelTooLow("service %s: the label %s and volumes with a size need feature level %d, the cluster has %d",
		spec.Name, runflags.Label, api.LevelTasks, level)
}

func hasSize(m mount.Mount) bool {
	o := m.VolumeOptions
	return o != nil && o.DriverConfig != nil && o.DriverConfig.Options[api.VolumeSize] != ""
}
