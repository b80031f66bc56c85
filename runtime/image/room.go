// This file makes room for new images, and keeps a load from filling the disk. Pulls leave less, since a failover or a rollback may
// depend on them: see checkDisk.

package image

import (
	"context"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sys/unix"
)

// Room is what the node says about its disk.
type Room interface {
	// KeptFree returns the bytes of a disk that a load must leave.
	KeptFree(diskSize int64) int64
	// MakeRoom may remove images before so many bytes are written, of which missing do not fit yet. It returns false if it can remove
	// no more.
	MakeRoom(ctx context.Context, bytes, missing int64) bool
}

// makeRoomForPull refuses nothing. Without it, a worker that is just below the mark would fill up before it removes an old version.
func (s *store) makeRoomForPull(ctx context.Context, layers []ocispec.Descriptor) {
	if s.room == nil {
		return
	}

	var bytes int64
	for _, l := range layers {
		if !s.hasBlob(ctx, l.Digest) {
			bytes += packedAndUnpacked(l.Size)
		}
	}

	if free, _, err := s.space(); err == nil && bytes > 0 {
		s.room.MakeRoom(ctx, bytes, max(0, bytes-free))
	}
}

func (s *store) hasBlob(ctx context.Context, d digest.Digest) bool {
	_, err := s.content.Info(ctx, d)
	return err == nil
}

// packedAndUnpacked returns the least that a new layer takes. Manifests and archives may claim any size, so it is bounded for sums.
func packedAndUnpacked(size int64) int64 { return 2 * min(size, 1<<50) }

// loadGuard watches the disk during one load.
type loadGuard struct {
	s *store
	// isExhausted saves an archive with a hundred layers from asking as often in vain.
	isExhausted bool
}

// admit makes room for bytes that are about to be written, and refuses them if they do not fit.
func (g *loadGuard) admit(ctx context.Context, bytes int64) error {
	if g.s.room != nil && !g.isExhausted {
		free, kept, err := g.s.space()
		if err != nil {
			return err
		}
		g.isExhausted = !g.s.room.MakeRoom(ctx, bytes, max(0, bytes+kept-free))
	}
	return g.fits(bytes)
}

// check is for the middle of a write.
func (g *loadGuard) check() error { return g.fits(0) }

func (g *loadGuard) fits(bytes int64) error {
	free, kept, err := g.s.space()
	if err != nil {
		return err
	}
	if bytes+kept <= free {
		return g.s.checkDisk()
	}
	return errNoRoom(g.s.root, free, kept, bytes)
}

// errNoRoom names each number that goes into its advice. needed is 0 in the middle of a write.
func errNoRoom(root string, free, kept, needed int64) error {
	size := func(n int64) string { return units.BytesSize(float64(n)) }

	has := size(free) + " free"
	if needed > 0 {
		has += ", the new data needs " + size(needed)
	}
	return kind(errdefs.ErrResourceExhausted, "the disk of %s has %s, and %s must stay free for running apps: free at least %s more",
		root, has, size(kept), size(needed+kept-free))
}

func (s *store) space() (free, kept int64, _ error) {
	var st unix.Statfs_t
	if err := unix.Statfs(s.root, &st); err != nil {
		return 0, 0, err
	}

	if s.room != nil {
		kept = s.room.KeptFree(int64(st.Blocks) * st.Bsize)
	}
	return int64(st.Bavail) * st.Bsize, kept, nil
}
