package volume

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// This file finds the data directory of a database that package knowndb lists.

// DatabaseDirectory returns the database of a container's image, whatever its tag, and where it keeps its files. Both are "" for other images.
// The directory matters, because a database may also mount a folder of init scripts or dumps.
func DatabaseDirectory(container *swarm.ContainerSpec) (product, directory string) {
	known, _ := knowndb.OfImage(container.Image)
	if known.Directory == "" {
		return "", ""
	}
	return known.Name, directoryOf(known, container)
}

// AnnotationDirectory is beside AnnotationVolumes if the image has an ImageDirectory.
const AnnotationDirectory = "skein.image.directory"

// ImageDirectory returns the PGDATA of an image's own environment, "" if it has none. PostgreSQL's images say by it where each version
// keeps its files, and the images that vendors build from them inherit it.
func ImageDirectory(imageEnv []string) string { return directoryIn(postgres().Layout, imageEnv) }

// DirectoryWithImage is the directory of DatabaseDirectory for a container whose ImageDirectory may be known. An image that has one is
// PostgreSQL, whatever its name.
func DirectoryWithImage(container *swarm.ContainerSpec, ofImage string) string {
	known, isKnown := knowndb.OfImage(container.Image)
	if !isKnown {
		known = postgres()
	}
	if ofImage != "" && known.DirectoryVariable == postgres().DirectoryVariable {
		return cmp.Or(chosenDirectory(known, container), ofImage)
	}

	_, directory := DatabaseDirectory(container)
	return directory
}

func postgres() knowndb.Image {
	known, _ := knowndb.OfProgram("postgres")
	return known
}

func directoryOf(known knowndb.Image, container *swarm.ContainerSpec) string {
	return cmp.Or(chosenDirectory(known, container), defaultDirectory(known, container))
}

// chosenDirectory returns the directory that the server's options or variables name, "" if they name none. A configuration file is not read.
func chosenDirectory(known knowndb.Image, container *swarm.ContainerSpec) string {
	// The same options mean something else to a client or a script, as in "pg_basebackup -D".
	if command := slices.Concat(container.Command, container.Args); roleOf(command) == RoleServer {
		for _, option := range known.DirectoryOptions {
			if directory := resolvePath(container, optionValue(unwrap(command), option)); directory != "" {
				return directory
			}
		}
	}
	return directoryIn(known.Layout, container.Env)
}

// directoryIn returns the directory that an environment names, "" if it names none.
func directoryIn(layout knowndb.Layout, env []string) (directory string) {
	for _, entry := range env {
		if key, value, _ := strings.Cut(entry, "="); key == layout.DirectoryVariable && path.IsAbs(value) {
			directory = path.Clean(value)
		}
	}
	return directory
}

// defaultDirectory returns that of the image's layout. A service that mounts the directory of the product's usual image instead has
// probably moved its data there, by a configuration file or a script.
func defaultDirectory(known knowndb.Image, container *swarm.ContainerSpec) string {
	own := directoryOfLayout(known.Layout, container)
	usual := directoryOfLayout(known.Layouts[0], container)

	if !isMounted(container, own) && isMounted(container, usual) {
		return usual
	}
	return own
}

func isMounted(container *swarm.ContainerSpec, directory string) bool {
	files, _ := mountOf(container, directory)
	return files.Target != ""
}

// directoryOfLayout goes by the mounts, for those who have only a spec. A server's grant is stored under the result, so it must be the same
// before its image is pulled, and for a task that an earlier release has started.
func directoryOfLayout(layout knowndb.Layout, container *swarm.ContainerSpec) string {
	directory := layout.Directory
	for _, m := range container.Mounts {
		target := path.Clean(m.Target)
		if target == layout.Directory {
			return target
		}

		// The mount may be the directory or its parent.
		for _, candidate := range []string{target, path.Join(target, path.Base(layout.VersionedDirectory))} {
			if matches, _ := path.Match(layout.VersionedDirectory, candidate); matches {
				directory = candidate
			}
		}
	}
	return directory
}
