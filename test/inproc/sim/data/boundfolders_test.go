// This file has a volume that binds a folder. Its owner has made the folder on every node, so nothing but the pin keeps the task.

package data

import (
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
)

const boundFolder = "/mnt/calendars"

var boundKind = kind{service: "site_bound", replicas: 1, mounts: []mount.Mount{{
	Type: mount.TypeVolume, Source: "site_calendars", Target: "/calendars",
	VolumeOptions: &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: map[string]string{"type": "none", "o": "bind", "device": boundFolder}}},
}}}

func (d disk) BoundFolders(task string) (folders []string) {
	d.w.locked(func() {
		if c := d.containers[task]; c != nil && slices.Contains(c.names, boundFolder) {
			folders = []string{boundFolder}
		}
	})
	return folders
}

// claimedNames leaves out the bound folder, which the syncer must add by itself, and paths below /etc, which no task claims.
func (c *controller) claimedNames() []string {
	return slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return name == boundFolder || volume.IsBelowEtc(name) })
}
