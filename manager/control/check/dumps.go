package check

import (
	"context"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// NewDumps refuses a setting "dump" that could not work, unless the former spec had the same fault. former is nil for a new service.
func NewDumps(ctx context.Context, tx store.ReadTx, spec, former *swarm.ServiceSpec) error {
	if ctx.Value(restoringKey{}) != nil {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(backup.SettingsByVolume(spec.Labels))) {
		err := checkDump(tx, spec, name)
		if err != nil && (former == nil || checkDump(tx, former, name) == nil) {
			return err
		}
	}
	return nil
}

func checkDump(tx store.ReadTx, spec *swarm.ServiceSpec, volumeName string) error {
	settings := backup.SettingsByVolume(spec.Labels)[volumeName]
	if level := tx.Cluster().GetFeatureLevel(); settings.IsNewToLevel() && level < backup.LevelBuiltInDumps {
		return api.LevelTooLow(`volume %.200s cannot have "dump: true" yet, nor "dump" without "to": the cluster is at feature level %d, this needs %d`,
			volumeName, level, backup.LevelBuiltInDumps)
	}

	if err := backup.CheckBuiltInDump(spec, volumeName); err != nil {
		return errkind.Invalid("%v", err)
	}
	return nil
}
