package volume

import (
	"path"
	"slices"
	"strings"
)

// AnnotationVolumes is on the descriptor with which a daemon answers for an image by its digest. It is the JSON of the image's Volumes.
const AnnotationVolumes = "skein.image.volumes"

// The anonymous volumes of these images, and those at or below these paths, are caches.
var (
	cacheImages = []string{"redis", "valkey"}
	cachePaths  = []string{"/tmp", "/run", "/var/tmp", "/var/cache", "/var/log"}
)

// IsCache reports whether the anonymous volume of an image at a path in its containers is a cache, for which no task waits.
func IsCache(image, target string) bool {
	image, _, _ = strings.Cut(image, "@")
	repository, _, _ := strings.Cut(path.Base(image), ":")
	isWithin := func(dir string) bool { return strings.HasPrefix(path.Clean(target)+"/", dir+"/") }
	return slices.Contains(cacheImages, repository) || slices.ContainsFunc(cachePaths, isWithin)
}

// NoteOnAnonymous is what a plan says of an anonymous volume, given whether a task that has written to it waits for it.
func NoteOnAnonymous(holds bool) string {
	if holds {
		return "anonymous volume: once its task has written to it, the task waits for this node. To let it start empty on another, set the label skein.volume.home=off"
	}
	return "anonymous volume: its replica keeps it across deploys, but it does not survive its node. Name it if it holds data"
}
