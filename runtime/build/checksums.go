package build

import (
	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/cache/contenthash"
	"github.com/moby/buildkit/cache/metadata"
)

// forgetChecksums takes a cache's records out of BuildKit's list of recent checksums. That list belongs to the process, and its entries
// write to the database that they came from, even when it is closed.
func forgetChecksums(records *metadata.Store) error {
	all, err := records.All()
	for _, r := range all {
		contenthash.ClearCacheContext(recordID{id: r.ID()})
	}
	return err
}

// recordID is as much of a record as ClearCacheContext reads.
type recordID struct {
	cache.RefMetadata
	id string
}

func (r recordID) ID() string { return r.id }
