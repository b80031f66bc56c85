package volume

import "github.com/moby/moby/api/types/mount"

// The ways to ask whether a mount holds data. They go by its type and its own :ro, and not by a driver's options as StorageOf does, so
// they err towards data. Storage.DataPath is the narrow question, which pins tasks.

// MayHoldData is the widest question: the mount has no :ro, and is no tmpfs. A socket, a system path and an image all count.
func MayHoldData(m mount.Mount) bool { return !m.ReadOnly && m.Type != mount.TypeTmpfs }

// MayKeepWrites reports whether anything that a container writes there could outlast it.
func MayKeepWrites(m mount.Mount) bool { return MayHoldData(m) && m.Type != mount.TypeImage }

// MayShareData reports whether two tasks with this mount could see the same data. A volume counts even if it is read-only.
func MayShareData(m mount.Mount) bool {
	isWritableBind := m.Type == mount.TypeBind && m.Source != "" && !m.ReadOnly
	return isNamedVolume(m) || isWritableBind
}

// WritesLastingData reports whether it is a writable named volume of any driver, or a writable path that is no part of the system.
func WritesLastingData(m mount.Mount) bool {
	return isNamedVolume(m) && !m.ReadOnly || DataBind(m) != ""
}

func isNamedVolume(m mount.Mount) bool {
	return m.Source != "" && (m.Type == mount.TypeVolume || m.Type == mount.TypeCluster)
}
