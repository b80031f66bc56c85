// This file removes old versions of the cluster's own images when the disk fills up.

package images

import (
	"context"
	"slices"

	"github.com/opencontainers/go-digest"
)

// MakeRoom removes old versions, the oldest first, if the disk would be above the mark after so many more bytes, or if some of those are
// missing already. It goes on until the disk would be below the mark by the margin, and returns false if it has run out of images first.
func (k *Keeper) MakeRoom(ctx context.Context, bytes, missing int64) bool {
	if k.Percent == 0 {
		return false
	}

	k.removing.Lock()
	defer k.removing.Unlock()

	used, err := k.Usage()
	if err != nil {
		return false
	}
	if missing == 0 && used+k.percentOfDisk(bytes) < float64(k.Percent) {
		return true
	}
	goal := min(float64(k.Percent-cleanupMargin)-k.percentOfDisk(bytes), used-k.percentOfDisk(missing))

	tried := map[digest.Digest]bool{}
	for {
		// Asking again before each removal spares what a rollback or a deploy has begun to need, and tells the leader what is gone.
		old := k.removableForRoom(ctx, tried)

		// An upload that is refused anyway must not cost the history.
		if len(tried) == 0 && sizeOf(old) < missing {
			return false
		}

		// The build cache is cheaper to lose than a version.
		if len(tried) == 0 && len(old) > 0 {
			k.trimCache(ctx)
		}
		if used, err := k.Usage(); err != nil || used < goal {
			return err == nil
		}
		if len(old) == 0 {
			return false
		}

		tried[old[0].ID] = true
		k.releaseImage(ctx, old[0].ID)
		if k.remove(ctx, old[0], "removed an old version because the disk fills up") {
			k.trimCache(ctx) // It holds the layers of that build too.
		}
	}
}

func (k *Keeper) percentOfDisk(bytes int64) float64 {
	if bytes == 0 || k.Capacity == nil {
		return 0
	}
	return 100 * float64(bytes) / float64(max(k.Capacity(), 1))
}

// removableForRoom returns nothing without a leader, since any image may be needed then.
func (k *Keeper) removableForRoom(ctx context.Context, except map[digest.Digest]bool) []oldImage {
	list, err := k.Images.Store.List(ctx)
	if err != nil {
		return nil
	}

	asking, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	reply, err := k.Images.ask(asking, list, nil)
	if err != nil {
		k.Logger.Debug("ask the managers which old versions may go", "err", err)
		return nil
	}

	return slices.DeleteFunc(oldImages(list, reply.Old), func(o oldImage) bool { return except[o.ID] || k.spares(ctx, o.Image) })
}

// sizeOf counts shared layers several times, so a removal frees at most that.
func sizeOf(old []oldImage) (bytes int64) {
	for _, o := range old {
		bytes += o.Size + o.ContentSize
	}
	return bytes
}

func (k *Keeper) trimCache(ctx context.Context) {
	if err := k.TrimCache(ctx); err != nil && ctx.Err() == nil {
		k.Logger.Warn("trim the build cache because the disk fills up", "err", err)
	}
}

// releaseImage is needed because a service keeps five ended tasks for each replica, and so its last five versions.
func (k *Keeper) releaseImage(ctx context.Context, id digest.Digest) {
	if k.ReleaseImage == nil {
		return
	}
	if err := k.ReleaseImage(ctx, id); err != nil && ctx.Err() == nil {
		k.Logger.Warn("ended tasks keep an old version although the disk fills up", "image", id, "err", err)
	}
}
