package backups

import (
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// This file finds the data that only specs tell of. No backup setting covers it.

// otherStorage returns what services write to, and no node reports as its own.
func (ps *policies) otherStorage() (list []mounted) {
	for _, svc := range ps.tx.Services() {
		for _, m := range mountsOfService(svc) {
			if name := ps.unrecordedName(svc, volume.StorageOf(m)); name != "" {
				list = append(list, mounted{name: name, service: svc})
			}
		}
	}
	return list
}

// unrecordedName returns "" for storage that has a record, will get one, or keeps no data.
func (ps *policies) unrecordedName(svc *store.Service, storage volume.Storage) string {
	if storage.ReadOnly {
		return ""
	}

	name := storage.CopyName()
	switch storage.Kind {
	case volume.StorageDevice, volume.StorageNetwork, volume.StoragePlugin, volume.StorageCluster:
		return storage.Name
	case volume.StorageBoundFolder:
		if !ps.hasCopies(name) {
			return name
		}
	case volume.StorageNamed, volume.StorageHostPath:
		// A task starts only after its local data was recorded. So this is a share, or an external volume with options.
		runs := func(t *store.Task) bool { return t.State == api.TaskRunning && t.Revision == svc.Revision }
		if name != "" && !volume.IsTemplate(name) && !ps.hasCopies(name) && slices.ContainsFunc(ps.tx.TasksByService(svc.Id), runs) {
			return name
		}
	}
	return ""
}

// hasCopies counts a record that does not decode too. That must not hide the status of other volumes.
func (ps *policies) hasCopies(name string) (has bool) {
	err := store.Try(func() { has = len(ps.catalog.Copies(name)) > 0 })
	return has || err != nil
}

func (ps *policies) isOtherStorage(name string) bool {
	isUnrecorded := slices.ContainsFunc(ps.otherStorage(), func(m mounted) bool { return m.name == name })
	return isUnrecorded || ps.isBoundFolder(name) && !ps.catalog.IsFolder(name)
}

// isBoundFolder reports whether a name is that of a volume with o=bind, or the path of its folder.
func (ps *policies) isBoundFolder(name string) bool {
	binds := func(m mount.Mount) bool {
		storage := volume.StorageOf(m)
		return storage.Kind == volume.StorageBoundFolder && (storage.Name == name || storage.Path == name)
	}
	return slices.ContainsFunc(ps.tx.Services(), func(svc *store.Service) bool { return slices.ContainsFunc(mountsOfService(svc), binds) })
}

func mountsOfService(svc *store.Service) []mount.Mount {
	if container := svc.Spec.TaskTemplate.ContainerSpec; container != nil {
		return container.Mounts
	}
	return nil
}
