package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/data/backups"
	"skein/manager/store"
	"skein/manager/volumes"
)

// checkBackupSettings finds the backups that new settings would delete or never make. It asks targets, so it runs outside the turn of
// plans. It returns a warning for each target that does not answer.
func (s *server) checkBackupSettings(ctx context.Context, p *planner) (uncounted []string, _ error) {
	if !p.isGated() || len(p.plan.Changes) == 0 {
		return nil, nil
	}

	var risks []project.Risk
	var lowered []backups.LowerKeep
	err := s.Store.View(func(before store.ReadTx) {
		p.view(func(after store.ReadTx) {
			risks = backups.SettingRisks(before, after, p.stack, time.Now())
			lowered = backups.LowerKeeps(before, after, p.stack)
		})
	})
	if err != nil {
		return nil, err
	}

	deletions, uncounted, err := backups.CountDeletions(ctx, s.Env, lowered)
	p.addRisk(slices.Concat(risks, deletions)...)
	return uncounted, err
}

// checkUncoveredData finds new data that the "backup" at the top of the file seems to cover, and cannot.
func (p *planner) checkUncoveredData(context.Context) error {
	if len(p.Backup) == 0 || backup.Settings(p.Backup).IsOff() {
		return nil
	}

	var risks []project.Risk
	p.view(func(tx store.ReadTx) {
		catalog := volumes.Open(tx, nil)
		before := p.uncoveredData(catalog, p.former(tx))

		for name, fix := range p.uncoveredData(catalog, p.target) {
			if before[name] == "" {
				cause := fmt.Sprintf(`the file's "backup" cannot cover %s, so that would get no backups`, name)
				risks = append(risks, project.Risk{Name: name, Cause: cause, Fix: fix})
			}
		}
	})

	p.addRisk(risks...)
	return nil
}

// uncoveredData returns the advice for each volume or path of a revision that no backup can have, unless it is meant to have none.
func (p *planner) uncoveredData(catalog *volumes.Catalog, r revision) map[string]string {
	advice := map[string]string{}
	for _, spec := range r.allSpecs() {
		for _, m := range mountsOfSpec(spec) {
			storage := volume.StorageOf(m)
			fix := p.howToCover(catalog, storage)
			if fix != "" && !storage.ReadOnly && !volumes.IsDispensable(spec, storage, m.Target) {
				advice[cmp.Or(storage.Name, storage.Path)] = fix
			}
		}
	}

	for _, spec := range r.allSpecs() {
		for name, settings := range backup.SettingsByVolume(spec.Labels) {
			if settings.IsOff() {
				delete(advice, name)
			}
		}
	}
	return advice
}

// howToCover returns "" for storage that backups cover, or that keeps no data.
func (p *planner) howToCover(catalog *volumes.Catalog, storage volume.Storage) string {
	const forVolume = `Use a named volume without options, or write "x-skein: {backup: off}" under it if something else saves it`
	isSingleFile := func(b project.Bind) bool {
		return b.Source == storage.Path && slices.Contains(p.review.SingleFiles, b.Path)
	}

	switch storage.Kind {
	case volume.StorageDevice, volume.StorageNetwork, volume.StoragePlugin, volume.StorageCluster:
		return forVolume
	case volume.StorageBoundFolder:
		if storage.DataPath() != "" && !catalog.IsFolder(storage.Path) {
			return forVolume
		}
	case volume.StorageHostPath:
		if storage.DataPath() != "" && !catalog.IsFolder(storage.Path) {
			return "Use a named volume or a folder of the project, or add :ro if no task writes there"
		}
		if slices.ContainsFunc(p.Binds, isSingleFile) {
			return "Only folders are backed up: mount a folder that has the file, or add :ro if no task writes to it"
		}
	}
	return ""
}

func mountsOfSpec(spec *swarm.ServiceSpec) []mount.Mount {
	if container := spec.TaskTemplate.ContainerSpec; container != nil {
		return container.Mounts
	}
	return nil
}
