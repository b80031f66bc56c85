package volume

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// This file says whether a Redis or Valkey is a cache, and which anonymous volume has its files.

// IsRedisImage reports whether an image is Redis or Valkey, whatever its registry and tag.
func IsRedisImage(image string) bool {
	known, _ := knowndb.OfImage(image)
	return known.Name == knowndb.Redis
}

// persistsByDefault reports whether a Redis keeps its data although nobody has asked for that, as Bitnami's does. Those images declare no
// volume, so the data lasts only if the service mounts its directory.
func persistsByDefault(container *swarm.ContainerSpec) bool {
	known, _ := knowndb.OfImage(container.Image)
	if known.PersistsUnless == "" || SavesNothing(container) {
		return false
	}

	isTurnedOff := strings.EqualFold(variableIn(container.Env, known.PersistsUnless), "no")
	directory := directoryOf(known, container)
	files, _ := mountOf(container, directory)
	return !isTurnedOff && directory != CacheDirectory && files.Target != "" && MayKeepWrites(files)
}

// CacheDirectory is where the usual images keep their files. Since Redis 8 they no longer declare it as a volume.
const CacheDirectory = "/data"

// undeclaredCache stands for the path in an UndeclaredCacheName.
const undeclaredCache = "undeclared" + CacheDirectory

// UndeclaredCacheName names the anonymous volume that a slot gets for a CacheDirectory which its image does not declare. The volume of a
// declared one has another name, so a cache of Redis 7 never finds a dump of Redis 8, which it cannot read.
// The name does not say that the files are a cache: only IsCache does.
func UndeclaredCacheName(service string, slot uint64) string {
	return UnnamedName(service, slot, undeclaredCache)
}

// IsUndeclaredCache reports whether a name is the UndeclaredCacheName of some slot.
func IsUndeclaredCache(name string) bool { return IsUnnamedAt(name, undeclaredCache) }

// RedisSlot is a replica of Redis or Valkey whose service mounts nothing at CacheDirectory.
type RedisSlot struct {
	Persists      bool // it is no cache
	ImageDeclares bool // its image has a VOLUME there
	// HasDeclared and HasUndeclared say which of the slot's two anonymous volumes exist.
	HasDeclared, HasUndeclared bool
}

// UsesUndeclared reports whether the slot's next task gets the volume of UndeclaredCacheName.
func (s RedisSlot) UsesUndeclared() bool {
	// A server that persists stays with its files, whatever its new image declares.
	if s.Persists && s.HasDeclared != s.HasUndeclared {
		return s.HasUndeclared
	}
	return !s.ImageDeclares
}
