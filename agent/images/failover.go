package images

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	store "skein/runtime/image"
)

const (
	// labelFailover marks an image record that the node has only in case another node fails.
	labelFailover = "skein/failover-copy"
	// failoverDropAt is the percentage of the disk in use at which failover copies go, unless the clean-up begins earlier.
	failoverDropAt = 85
	// surplusFor is how long a copy outlives its service, so that the next release's copy finds the layers that they share.
	surplusFor = 10 * time.Minute
)

// dropMark holds even with the clean-up turned off, since no user has asked for these copies.
func (k *Keeper) dropMark() float64 {
	return float64(min(cmp.Or(k.Percent, failoverDropAt), failoverDropAt))
}

// room is how many bytes of failover copies the node can take. It ends well below dropMark, so a copy that was dropped does not fit again.
func (k *Keeper) room(used float64) int64 {
	if k.Capacity == nil {
		return 0
	}
	sparePercent := max(k.dropMark()-cleanupMargin-used, 0)
	return int64(float64(k.Capacity()) * sparePercent / 100)
}

// failoverNames has the names of the marked records.
type failoverNames map[string]bool

func (b *Backend) failoverCopies(ctx context.Context) (failoverNames, error) {
	records, err := b.parts.Images.List(b.parts.Context(ctx), `labels."`+labelFailover+`"==1`)
	names := failoverNames{}
	for _, record := range records {
		names[record.Name] = true
	}
	return names, err
}

// has reports whether an image is a failover copy and nothing else. Any other name shows that somebody wants it here.
func (names failoverNames) has(img store.Image) bool {
	hasOtherName := len(img.Tags) > 0 || slices.ContainsFunc(img.Digests, func(name string) bool { return !names[wholeName(name)] })
	return len(img.Digests) > 0 && !hasOtherName
}

// markFailover sets the mark with the value "1", and removes it with "".
func (b *Backend) markFailover(ctx context.Context, name, value string) error {
	record := images.Image{Name: wholeName(name), Labels: map[string]string{labelFailover: value}}
	_, err := b.parts.Images.Update(b.parts.Context(ctx), record, "labels."+labelFailover)
	return err
}

// tidyFailover removes the failover copies that have long been surplus, and with a full disk as many others as it takes.
func (k *Keeper) tidyFailover(ctx context.Context, list []store.Image, reply *api.SyncImagesReply, now time.Time) error {
	since := map[string]time.Time{}
	for _, digest := range reply.GetSurplus() {
		since[digest] = cmp.Or(k.surplusSince[digest], now)
	}
	k.surplusSince = since

	copies, err := k.unusedFailoverCopies(ctx, list)
	if err != nil {
		return err
	}

	var surplus, wanted []store.Image
	for _, img := range copies {
		if needOf(reply, img) != nil || k.spares(ctx, img) {
			continue
		}
		if k.becameSurplus(img).IsZero() {
			wanted = append(wanted, img)
		} else {
			surplus = append(surplus, img)
		}
	}

	for i, img := range slices.Concat(surplus, wanted) {
		used, err := k.Usage()
		switch {
		case err != nil:
			return err
		case used >= k.dropMark():
			k.dropFailoverCopy(ctx, img, "the disk fills up")
		case i < len(surplus) && now.Sub(k.becameSurplus(img)) >= surplusFor:
			k.dropFailoverCopy(ctx, img, "no service runs it")
		}
	}
	return nil
}

// becameSurplus is when the last digest of an image became surplus, or zero if a service runs one of them.
func (k *Keeper) becameSurplus(img store.Image) (last time.Time) {
	for _, target := range img.Targets {
		since, isSurplus := k.surplusSince[target.String()]
		if !isSurplus {
			return time.Time{}
		}
		if since.After(last) {
			last = since
		}
	}
	return last
}

// unusedFailoverCopies also makes an ordinary image of each copy that a container has used, since a rollback may want it.
func (k *Keeper) unusedFailoverCopies(ctx context.Context, list []store.Image) (unused []store.Image, _ error) {
	marked, err := k.Images.failoverCopies(ctx)
	if err != nil || len(marked) == 0 {
		return nil, err
	}
	uses, err := k.Images.uses(ctx)
	if err != nil {
		return nil, err
	}

	for _, img := range list {
		if !marked.has(img) {
			continue
		}
		if uses.count(img) == 0 {
			unused = append(unused, img)
			continue
		}
		for _, name := range img.Digests {
			if err := k.Images.markFailover(ctx, name, ""); err != nil {
				return nil, err
			}
		}
	}
	return unused, nil
}

func (k *Keeper) dropFailoverCopy(ctx context.Context, img store.Image, why string) {
	if _, _, err := store.RemoveUnchanged(ctx, k.Images.Store, img); err != nil {
		k.Logger.Debug("a failover copy stays", "image", img.Digests[0], "err", err)
		return
	}
	k.Images.emitImage(img.ID.String(), img.ID.String(), events.ActionDelete)
	k.Logger.Info("removed a failover copy of an image", "image", img.Digests[0], "reason", why)
}
