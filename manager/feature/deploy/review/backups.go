package review

import (
	"cmp"
	"fmt"
	"slices"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/volumes"
)

// uncoveredDataRisks finds new data that the "backup" at the top of the file seems to cover, and cannot.
func (c *Change) uncoveredDataRisks() (risks []project.Risk) {
	if !c.HasBackups {
		return nil
	}

	catalog := volumes.Open(c.Cluster, nil)

	// Most people add "backup" to a stack that runs already. Nobody has been asked about its data then.
	var before map[string]string
	if !c.BeginsBackups {
		before = c.uncoveredData(catalog, c.Former)
	}

	for name, fix := range c.uncoveredData(catalog, c.Target) {
		if before[name] == "" {
			cause := fmt.Sprintf(`the file's "backup" cannot cover %s, so that would get no backups`, name)
			risks = append(risks, project.Risk{Name: name, Cause: cause, Fix: fix})
		}
	}
	return risks
}

// uncoveredData returns the advice for each volume or path of a revision that no backup can have, unless it is meant to have none.
func (c *Change) uncoveredData(catalog *volumes.Catalog, r ledger.Revision) map[string]string {
	advice := map[string]string{}
	for _, spec := range r.AllSpecs() {
		for _, m := range ledger.MountsOfSpec(spec) {
			storage := volume.StorageOf(m)
			fix := c.howToCover(catalog, storage)
			if fix != "" && !storage.ReadOnly && !volumes.IsDispensable(spec, storage, m.Target) {
				advice[cmp.Or(storage.Name, storage.Path)] = fix
			}
		}
	}

	for _, spec := range r.AllSpecs() {
		for name, settings := range backup.SettingsByVolume(spec.Labels) {
			if settings.IsOff() {
				delete(advice, name)
			}
		}
	}
	return advice
}

// howToCover returns "" for storage that backups cover, or that keeps no data.
func (c *Change) howToCover(catalog *volumes.Catalog, storage volume.Storage) string {
	const forVolume = `Use a named volume without options, or write "x-skein: {backup: off}" under it if something else saves it`
	isSingleFile := func(b project.Bind) bool {
		return b.Source == storage.Path && slices.Contains(c.Client.SingleFiles, b.Path)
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
		if slices.ContainsFunc(c.Project.Binds, isSingleFile) {
			return "Only folders are backed up: mount a folder that has the file, or add :ro if no task writes to it"
		}
	}
	return ""
}

// ofBackups returns the rule for a code of package backups, which alone reads policies and targets.
func ofBackups(code project.RiskCode) func(*Change) []project.Risk {
	return func(c *Change) (risks []project.Risk) {
		for _, risk := range c.OfBackups {
			if risk.Code == code {
				risks = append(risks, risk)
			}
		}
		return risks
	}
}
