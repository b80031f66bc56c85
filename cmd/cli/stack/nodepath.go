package stack

import (
	"path"
	"path/filepath"
	"strings"

	"github.com/moby/moby/api/types/mount"
)

// isAbs reports whether a bind's source is absolute here or on the nodes. On Windows those differ.
func isAbs(source string) bool { return filepath.IsAbs(source) || path.IsAbs(filepath.ToSlash(source)) }

// nodePath spells a bind's source for the nodes: on Windows C:\shop\conf is /c/shop/conf, as Compose converts it. Elsewhere it stays.
func nodePath(source string) string {
	volume := filepath.VolumeName(source)
	rest := filepath.ToSlash(source[len(volume):])
	if volume == "" {
		return rest
	}
	return path.Join("/", strings.ToLower(strings.TrimSuffix(filepath.ToSlash(volume), ":")), rest)
}

// useNodePaths converts the sources of the specs, which the readers have resolved on this machine.
func (s *Stack) useNodePaths() {
	for _, spec := range s.Services {
		mounts := spec.TaskTemplate.ContainerSpec.Mounts
		for i, m := range mounts {
			if m.Type == mount.TypeBind {
				mounts[i].Source = nodePath(m.Source)
			}
		}
	}
}
