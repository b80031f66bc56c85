package volume

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// IsDatabaseWithData reports whether a container is the server of a well-known database whose files outlast its tasks, if only in an
// anonymous volume. Caches, clients and backup sidecars are none.
func IsDatabaseWithData(container *swarm.ContainerSpec) bool {
	known, found := knowndb.OfImage(container.Image)
	if !found {
		return false
	}

	// Skein knows neither the directory nor the programs of such a product.
	if known.Directory == "" {
		runsItsServer := len(container.Command)+len(container.Args) == 0
		return slices.ContainsFunc(container.Mounts, MayKeepWrites) || known.DeclaresVolume && runsItsServer
	}

	server, isServer := ServerOf(container, Program{})
	if !isServer || server.IsCache {
		return false
	}

	// A script may start the server or make dumps. Only a mount of the data directory tells them apart.
	files, _ := mountOf(container, directoryOf(known, container))
	if files.Target == "" {
		return server.Role == RoleServer
	}
	return MayKeepWrites(files)
}

// InitDirectory returns the data directory of a server whose image runs init scripts while that is empty. It is "" for other containers,
// and for a service's own script, which may exit for reasons of its own. seen is as for ServerOf.
func InitDirectory(container *swarm.ContainerSpec, seen Program) string {
	known, directory := locateDatabase(container, seen)
	if !known.RunsInitScripts || roleOf(slices.Concat(container.Command, container.Args)) != RoleServer {
		return ""
	}
	return directory
}
