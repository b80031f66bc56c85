package volume

import "github.com/moby/moby/api/types/mount"

// MayKeepWrites reports whether anything that a container writes to a mount could outlast it. It goes by the mount's type and its own :ro,
// and not by a driver's options as StorageOf does, so it errs towards data: a socket and a system path count. Storage.DataPath is the narrow
// question, which pins tasks.
func MayKeepWrites(m mount.Mount) bool {
	return !m.ReadOnly && m.Type != mount.TypeTmpfs && m.Type != mount.TypeImage
}

// IsNamed reports whether a mount is a named volume of any driver.
func IsNamed(m mount.Mount) bool {
	return m.Source != "" && (m.Type == mount.TypeVolume || m.Type == mount.TypeCluster)
}
