package deploy

import (
	"context"
	"path"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// warnOfBoundFolders names the volumes with o=bind that may not mount the folder that their file means.
func (p *planner) warnOfBoundFolders(context.Context) error {
	before := p.before.boundFolders()
	after := p.target.boundFolders()

	for _, name := range keys(after) {
		folder := after[name]
		former, wasBound := before[name]

		switch {
		case !path.IsAbs(folder):
			// The Compose loader resolves a device only beside "driver: local" and "o: bind", spelled exactly so.
			p.notice(project.Warns, "volume %s has the relative device %q, which a node does not look for in your project. Write an absolute path", name, folder)
		case wasBound && former != folder:
			// The rest of the plan goes by the specs, so it lists the former folder as unused while a task may go on writing there.
			p.notice(project.Warns, "volume %s may go on using %s, because a node keeps the device with which it created a volume. To use %s, give the volume a new name",
				name, former, folder)
		}
	}
	return nil
}

// boundFolders returns the folder of each volume with o=bind, by the volume's name.
func (r revision) boundFolders() map[string]string {
	folders := map[string]string{}
	for _, name := range keys(r.Services) {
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
