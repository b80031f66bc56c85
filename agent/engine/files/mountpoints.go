package files

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"skein/runtime"
)

// The mount points that every container needs.
var (
	mountedDirs  = []string{"/dev", "/proc", "/sys"}
	mountedFiles = []string{"/etc/hosts", "/etc/hostname", "/etc/resolv.conf"}
)

// IsMountPoint reports whether name is a mount point that a start may make in the writable layer: it is no change of the container's.
func IsMountPoint(name string) bool {
	return slices.Contains(mountedDirs, name) || slices.Contains(mountedFiles, name)
}

// MakeMountPoints fills dir with the mount points that every container needs, as a layer for WithMountPoints. What exists stays.
func MakeMountPoints(dir string) error {
	var errs []error
	for _, name := range append([]string{"/", "/etc"}, mountedDirs...) {
		path := filepath.Join(dir, name)
		errs = append(errs, os.MkdirAll(path, 0o755), os.Chmod(path, 0o755)) // whatever the umask
	}
	for _, name := range mountedFiles {
		path := filepath.Join(dir, name)
		if _, err := os.Lstat(path); err != nil {
			errs = append(errs, os.WriteFile(path, nil, 0o644))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("make the mount points of containers in %s: %w", dir, err)
	}
	return nil
}

// WithMountPoints returns a root filesystem with dir as its lowest layer, so that a start need not make them in the writable one. The
// image's own files win. dir must be on the file system of the layers, or inode numbers would not be stable. "" changes nothing.
func WithMountPoints(mounts []runtime.Mount, dir string) []runtime.Mount {
	if dir == "" || len(mounts) != 1 || mounts[0].Type != "overlay" {
		return mounts
	}
	m := mounts[0]
	m.Options = slices.Clone(m.Options)
	for i, o := range m.Options {
		if strings.HasPrefix(o, "lowerdir=") {
			m.Options[i] = o + ":" + dir
		}
	}
	return []runtime.Mount{m}
}
