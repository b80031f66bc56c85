package volumeservice

import (
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/record"
	"skein/agent/engine/spec"
)

// bindsOf returns the bind mounts of a container as volumes, whose names are their paths.
func bindsOf(r record.Container) (list []record.Volume) {
	mounts := slices.Concat(r.HostConfig.Mounts, r.Inherited)
	for _, bind := range r.HostConfig.Binds {
		if m, err := spec.ParseBind(bind); err == nil { // A container with an invalid one is not created.
			mounts = append(mounts, m)
		}
	}
	for _, m := range mounts {
		if m.Type == mount.TypeBind {
			list = append(list, record.Volume{Name: filepath.Clean(m.Source), ReadOnly: m.ReadOnly})
		}
	}
	return list
}

// usesOf returns the mounts by which a container has one of some volumes or folders, or a part of one.
func usesOf(r record.Container, names ...string) []record.Volume {
	return slices.DeleteFunc(append(bindsOf(r), r.Volumes...), func(v record.Volume) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return name != "" && isWithin(v.Name, name) })
	})
}

// writesTo reports whether a container may write to one of some volumes or folders.
func writesTo(r record.Container, names ...string) bool {
	return slices.ContainsFunc(usesOf(r, names...), func(v record.Volume) bool { return !v.ReadOnly })
}

// onlyReadsFolder reports whether a container is a task that binds a folder read-only. Such a task claims no data, so the cluster cannot
// hold it back during a switch. It is restarted afterwards instead.
func onlyReadsFolder(r record.Container, name string) bool {
	return r.Task != "" && isFolder(name) && len(usesOf(r, name)) > 0 && !writesTo(r, name)
}
