package volumeservice

import (
	"path"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/manager/api/volume"
)

func (d *disk) BoundFolders(task string) []string {
	for _, c := range d.vs.cfg.Containers.All() {
		if r := c.Record(); r.Task == task {
			return d.boundFoldersOf(r)
		}
	}
	return nil
}

func (d *disk) boundFoldersOf(r record.Container) (folders []string) {
	for _, m := range r.HostConfig.Mounts {
		folder := volume.BoundFolder(m)
		if folder == "" {
			continue
		}

		// As in Docker, a volume that exists keeps the options with which it was created, whatever a mount asks for.
		stored, err := d.vs.cfg.Store.Get(m.Source)
		if err != nil || path.Clean(stored.Options[api.VolumeDevice]) == folder {
			folders = append(folders, folder)
		}
	}
	return folders
}
