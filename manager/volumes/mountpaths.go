package volumes

import (
	"cmp"
	"path"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// PathIn returns where the tasks of a spec mount a copy, or the copy's name if that is not known.
func (c *Copy) PathIn(spec *swarm.ServiceSpec) string {
	for _, m := range containerOf(spec).Mounts {
		if path.Clean(m.Source) == c.Name || volume.BoundFolder(m) == c.Name {
			return path.Clean(m.Target)
		}
	}
	return cmp.Or(c.target(), c.Name)
}

// HasDatabaseOf reports whether a spec runs a known database whose files are in a copy.
func (c *Copy) HasDatabaseOf(spec *swarm.ServiceSpec) bool {
	_, directory := volume.DatabaseDirectory(containerOf(spec))
	return directory != "" && project.Within(directory, c.PathIn(spec))
}
