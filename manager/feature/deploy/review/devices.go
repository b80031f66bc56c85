package review

import (
	"fmt"
	"path"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
)

// changedDeviceRisks finds the volumes with o=bind that would not mount the folder that their file newly names.
func (c *Change) changedDeviceRisks() (risks []project.Risk) {
	before := boundFoldersOf(c.Before)

	for name, folder := range boundFoldersOf(c.Target) {
		former, wasBound := before[name]

		switch {
		case former == folder:
		case !path.IsAbs(folder):
			// The Compose loader resolves a device only beside "driver: local" and "o: bind", spelled exactly so.
			cause := fmt.Sprintf("volume %s has the relative device %q, which a node does not look for in your project", name, folder)
			risks = append(risks, project.Risk{Name: name, Cause: cause, Fix: "Write an absolute path"})
		case wasBound && path.IsAbs(former):
			cause := fmt.Sprintf("volume %s may go on using %s, because a node keeps the device with which it created a volume", name, former)
			risks = append(risks, project.Risk{Name: name, Cause: cause, Fix: "To use " + folder + ", give the volume a new name"})
		}
	}
	return risks
}

// boundFoldersOf returns the folder of each volume with o=bind, by the volume's name.
func boundFoldersOf(r ledger.Revision) map[string]string {
	folders := map[string]string{}
	for _, name := range ledger.SortedKeys(r.Services) {
		spec := r.Services[name].Spec
		if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
			continue
		}

		for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
			storage := volume.StorageOf(m)
			if storage.Kind == volume.StorageBoundFolder && storage.Name != "" {
				folders[storage.Name] = storage.Path
			}
		}
	}
	return folders
}
