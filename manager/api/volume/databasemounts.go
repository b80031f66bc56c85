package volume

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// HoldsDatabase reports whether a mount of a container is where a database or a broker keeps its files.
func HoldsDatabase(container *swarm.ContainerSpec, m mount.Mount) bool {
	if m.ReadOnly {
		return false
	}
	target := path.Clean(m.Target)

	known, isKnown := DatabaseOf(container.Image)
	switch {
	case !isKnown:
		// An image that is built from a database's has a name of its own. The directory of Redis is one that any app may use.
		return slices.ContainsFunc(databases, func(d Database) bool { return d.Directory == target && d.Product != productRedis })
	case known.Directory == "":
		return true // Any folder that it writes to may be the one.
	}
	return strings.HasPrefix(known.directoryOf(container)+"/", target+"/")
}
