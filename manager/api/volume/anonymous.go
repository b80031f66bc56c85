package volume

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/redisargs"
)

// AnnotationVolumes is on the descriptor with which a daemon answers for an image by its digest. It is the JSON of the image's Volumes.
const AnnotationVolumes = "skein.image.volumes"

// The anonymous volumes at or below these paths are caches.
var cachePaths = []string{"/tmp", "/run", "/var/run", "/var/tmp", "/var/cache", "/var/log"}

// IsCache reports whether the anonymous volume at a path in a service's containers is a cache, for which no task waits.
func IsCache(container *swarm.ContainerSpec, target string) bool {
	if IsCachePath(target) {
		return true
	}

	command := slices.Concat(container.Command, container.Args)
	if !IsRedisImage(container.Image) || redisargs.AsksForPersistence(command, container.Env) {
		return false
	}
	return path.Clean(target) == CacheDirectory || !persistsByDefault(container)
}

// IsCachePath reports whether a path in a container is one where programs keep only what they can make again or do without.
func IsCachePath(target string) bool {
	target = path.Clean(target)
	isWithin := func(dir string) bool { return strings.HasPrefix(target+"/", dir+"/") }
	return IsNodeModules(target) || slices.ContainsFunc(cachePaths, isWithin)
}

// IsNodeModules is false for what is below a node_modules: an app that npm has installed may keep its data there.
func IsNodeModules(target string) bool { return path.Base(target) == "node_modules" }

// NoteOnAnonymous is what a plan says of an anonymous volume of an image, given whether a task that has written to it waits for it.
func NoteOnAnonymous(image string, holds bool) string {
	if !holds {
		return "anonymous volume: its replica keeps it across deploys, but it does not survive its node. Name it if it holds data"
	}

	// A database must not be advised to start empty.
	if database, found := knowndb.OfImage(image); found {
		return "anonymous volume: once " + database.Name + " has written to it, the task stays on that node"
	}
	return "anonymous volume: once its task has written to it, the task stays on that node. If it may start empty on another, set the label skein.volume.home=off"
}

// NoteOnScratchFolder is what a plan says of a folder such as ./logs, if its services have no other data.
const NoteOnScratchFolder = "tasks that write to this folder stay on its node, and do not fail over. If they can do without its files, give their services the label skein.volume.home=off"
