package build

import (
	"strings"

	bksolver "github.com/moby/buildkit/solver"
)

const (
	// contextKeyPrefix begins the cache key that BuildKit gives the context of one build. No later build has that key: it finds the
	// cached steps by the checksums of its files.
	contextKeyPrefix = "random:"
	// anyContextKey stands for all contexts. No build has this key either, so it never causes a cache hit.
	anyContextKey = contextKeyPrefix + "context"
)

// boundedKeys keeps the cache's keys from growing with the number of builds. BuildKit links each build's context to the steps that read
// it, and deletes that link only with the step. A step such as "COPY package.json" may stay cached for years.
type boundedKeys struct {
	bksolver.CacheKeyStorage
}

// AddLink gives a step one link for all contexts. Without any, an exported cache would not know that the step has this input.
func (s boundedKeys) AddLink(key string, link bksolver.CacheInfoLink, target string) error {
	if strings.HasPrefix(key, contextKeyPrefix) {
		key = anyContextKey
	}
	return s.CacheKeyStorage.AddLink(key, link, target)
}
