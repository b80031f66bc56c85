package volume

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/redisargs"
)

// Server is a container that runs, or may run, a database server. A server's own lock file does not work across containers, and two
// servers on one directory lose committed rows.
type Server struct {
	Product string
	Role    Role
	Command []string // as the service gives it
	// Storage has the data directory. Its kind is StorageNone if no mount does.
	Storage Storage
	// Directory is the same for two servers of a node that have the same files, once its templates are filled in. It is "" if no other
	// container can mount them.
	Directory string
	// IsCache marks a Redis that neither persists nor has a Directory.
	IsCache bool
	// FollowsPrimary marks a Redis that copies another one, so that all its replicas have the same keys.
	FollowsPrimary bool
	// MayShareDirectory marks a Redis that may have file names of its own. Several of those often use one folder.
	MayShareDirectory bool
}

// ServerOf returns the database server of a container. seen is what a node has reported of it, if anything. Clients, a container that
// mounts the data read-only, and a Redis that saves nothing are no servers.
func ServerOf(container *swarm.ContainerSpec, seen Program) (_ Server, found bool) {
	known, directory := locateDatabase(container, seen)
	if directory == "" {
		return Server{}, false
	}

	files, subpath := mountOf(container, directory)
	command := slices.Concat(container.Command, container.Args)
	s := Server{Product: known.Name, Role: roleOf(command), Command: command, Storage: StorageOf(files)}
	if s.Role == RoleClient || s.Storage.ReadOnly || SavesNothing(container) {
		return Server{}, false
	}

	if source := sourceOf(files); source != "" {
		s.Directory = path.Join(source, subpath)
	}

	persists := redisargs.AsksForPersistence(command, container.Env) || persistsByDefault(container)
	s.IsCache = s.Product == knowndb.Redis && s.Directory == "" && !persists
	s.FollowsPrimary = s.Product == knowndb.Redis && followsPrimary(container)
	s.MayShareDirectory = s.Product == knowndb.Redis && mayChooseRedisFiles(container)
	return s, true
}

// locateDatabase returns the database of a container and its data directory there, which is "" if Skein knows of none.
func locateDatabase(container *swarm.ContainerSpec, seen Program) (known knowndb.Image, directory string) {
	known, _ = knowndb.OfImage(container.Image)
	if known.Directory == "" {
		known, _ = knowndb.OfProgram(seen.Name)
	}
	if known.Directory == "" {
		return knowndb.Image{}, ""
	}

	// The variable of an image is only the last resort, so that a derived image and its base agree on the directory.
	directory = directoryOf(known, container)
	files, _ := mountOf(container, directory)
	if files.Target == "" && seen.Directory != "" && chosenDirectory(known, container) == "" {
		return known, seen.Directory
	}
	return known, directory
}

// ExposesDatabase reports whether a mount lets another container write to the files of a container's database. seen is as for ServerOf.
func ExposesDatabase(m mount.Mount, container *swarm.ContainerSpec, seen Program) bool {
	if m.Source == "" || m.ReadOnly {
		return false
	}

	_, directory := locateDatabase(container, seen)
	if directory == "" {
		_, isDatabase := knowndb.OfImage(container.Image)
		return isDatabase && m.Type == mount.TypeVolume // Any of them may have its files.
	}

	target := path.Clean(m.Target)
	return strings.HasPrefix(directory+"/", target+"/") || strings.HasPrefix(target, directory+"/")
}

// mountOf returns the innermost mount that has a directory, and the rest of its path. The mount has no target if there is none.
func mountOf(container *swarm.ContainerSpec, directory string) (innermost mount.Mount, subpath string) {
	for _, m := range container.Mounts {
		m.Target = path.Clean(m.Target)
		hasDirectory := strings.HasPrefix(directory+"/", m.Target+"/")
		if hasDirectory && len(m.Target) > len(innermost.Target) {
			innermost = m
		}
	}
	return innermost, strings.TrimPrefix(directory, innermost.Target)
}

// sourceOf identifies the files of a mount on its node. It is "" for those that belong to one task or slot.
func sourceOf(m mount.Mount) string {
	var source string
	switch storage := StorageOf(m); storage.Kind {
	case StorageNamed, StoragePlugin:
		source = storage.Name
	case StorageHostPath, StorageBoundFolder:
		source = storage.Path
	case StorageNetwork, StorageDevice:
		// Two stacks give one export two names.
		source = cmp.Or(DeviceOf(m), storage.Name)
	}

	if source != "" && m.VolumeOptions != nil {
		return path.Join(source, m.VolumeOptions.Subpath)
	}
	return source
}

// DeviceOf returns the device of a volume with options, after the address of its file server. The other options do not change which
// files it has, and may have a password.
func DeviceOf(m mount.Mount) string {
	options := m.VolumeOptions.DriverConfig.Options
	for flag := range strings.SplitSeq(options[api.VolumeFlags], ",") {
		if address, found := strings.CutPrefix(flag, "addr="); found {
			return address + options[api.VolumeDevice]
		}
	}
	return options[api.VolumeDevice]
}
