package volume

import (
	"path"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// HoldsDatabase reports whether a mount of a container is where a database or a broker keeps its files.
func HoldsDatabase(container *swarm.ContainerSpec, m mount.Mount) bool {
	if m.ReadOnly {
		return false
	}
	target := path.Clean(m.Target)

	known, isKnown := knowndb.OfImage(container.Image)
	switch {
	case !isKnown:
		// An image that is built from a database's has a name of its own. A directory such as /data is one that any app may use.
		return knowndb.IsDirectory(target) && path.Dir(target) != "/"
	case known.Directory == "":
		return true // Any folder that it writes to may be the one.
	}
	return strings.HasPrefix(directoryOf(known, container)+"/", target+"/")
}
