package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/runtime/aligned"
	store "skein/runtime/image"
)

const (
	keeperEvery = 10 * time.Second // unless the leader says otherwise
	copyAgain   = time.Minute      // until then the leader asks other nodes for a copy that this one has tried
	copyBelow   = 90               // percent of the disk in use up to which the node takes copies
)

// Keeper carries out what the leader decides on the cluster's own images: it fetches second copies of those that are needed, and removes old ones.
// It does the same for failover copies of registries' images. Without an answer it does nothing. With Percent 0 it removes only failover copies.
type Keeper struct {
	*Cleanup
	TakesCopies bool
	// Capacity is the size of the disk in bytes. Without it the node takes no failover copies.
	Capacity func() uint64
	// Named receives when an image of this node has got a name in the cluster.
	Named <-chan struct{}
	// TrimCache brings the build cache down to its bound. It holds the layers of builds too, and by itself is trimmed only once a minute.
	TrimCache func(context.Context) error
	// ReleaseImage, when set, has the containers of ended tasks let go of an image.
	ReleaseImage func(ctx context.Context, id digest.Digest) error

	removing     sync.Mutex           // held by MakeRoom: uploads and Run would each remove what one of them has to
	usedAtPass   float64              // percent
	tried        map[string]time.Time // copies, by digest
	surplusSince map[string]time.Time // failover copies, by digest
}

// Run asks the leader again and again until ctx is done.
func (k *Keeper) Run(ctx context.Context) error {
	t := time.NewTimer(time.Second) // for the node's session
	defer t.Stop()
	for {
		named := false
		select {
		case <-ctx.Done():
			return nil
		case <-k.Named:
			named = true
		case <-t.C:
		case <-aligned.After(cleanupEvery):
			if !k.isFillingUp() {
				continue
			}
		}
		next, err := k.pass(ctx, named, time.Now())
		if err != nil && ctx.Err() == nil {
			k.Logger.Debug("ask the managers which images to keep", "err", err)
		}
		t.Reset(next)
	}
}

// isFillingUp reports whether the next pass cannot wait. In a large cluster that is minutes away, and each deploy brings another version.
func (k *Keeper) isFillingUp() bool {
	used, err := k.Usage()
	return err == nil && k.Percent > 0 && used >= max(float64(k.Percent), k.usedAtPass+1)
}

// pass asks once, and returns when to ask again.
func (k *Keeper) pass(ctx context.Context, named bool, now time.Time) (time.Duration, error) {
	used, err := k.Usage()
	if err != nil {
		return keeperEvery, err
	}
	k.usedAtPass = used
	if _, _, err := k.Images.Cluster.Images(ctx); err != nil {
		return keeperEvery, nil // a node without a cluster does not even list its images
	}
	list, err := k.Images.Store.List(ctx)
	if err != nil {
		return keeperEvery, err
	}
	maps.DeleteFunc(k.tried, func(_ string, at time.Time) bool { return now.Sub(at) >= copyAgain })
	offer := &api.CopyOffer{TakesCopies: k.TakesCopies && used < copyBelow, Except: slices.Collect(maps.Keys(k.tried)), Room: k.room(used)}
	reply, err := k.Images.ask(ctx, list, offer)
	if err != nil {
		return keeperEvery, err
	}
	if k.Percent > 0 {
		removed := k.removeOld(ctx, list, reply.Old)
		if removed || named && used >= float64(k.Percent-cleanupMargin) {
			err = k.TrimCache(ctx)
		}
	}
	err = errors.Join(err, k.tidyFailover(ctx, list, reply, now))
	if len(reply.Old) > 0 || slices.ContainsFunc(reply.Needed, (*api.NeededImage).GetForRollback) {
		k.MakeRoom(ctx, 0, 0)
	}
	if reply.Copy != nil {
		k.fetch(ctx, reply.Copy)
		return 0, err
	}
	return cmp.Or(time.Duration(reply.AgainNanos), keeperEvery), err
}

// removeOld removes the old images that have no name any more. The others wait for MakeRoom.
func (k *Keeper) removeOld(ctx context.Context, list []store.Image, old []*api.OldImage) (removed bool) {
	for _, o := range oldImages(list, old) {
		if len(k.Named) > 0 { // a build may have made one of them again: ask anew
			break
		}
		if !o.named && !k.spares(ctx, o.Image) && k.remove(ctx, o, "removed an old image that no service or kept revision needs") {
			removed = true
		}
	}
	return removed
}

// remove reports whether the image is gone, and then logs the message.
func (k *Keeper) remove(ctx context.Context, o oldImage, message string) bool {
	untagged, _, err := store.RemoveUnchanged(ctx, k.Images.Store, o.Image)
	if err != nil {
		k.Logger.Debug("an old image stays", "image", o.ID, "err", err)
		return false
	}

	for _, name := range untagged {
		k.Images.emitImage(o.ID.String(), name, events.ActionUnTag)
	}
	k.Images.emitImage(o.ID.String(), o.ID.String(), events.ActionDelete)

	used, _ := k.Usage() // only for the log
	k.Logger.Info(message, "image", o.ID, "names", strings.Join(o.names, ", "), "disk in use", fmt.Sprintf("%.0f%%", used))
	return true
}

type oldImage struct {
	store.Image
	names []string // that the cluster has recorded for it
	named bool     // here or in the cluster
}

// oldImages finds the images that are old under all their digests and have no name that the cluster does not know, in the leader's order.
func oldImages(list []store.Image, old []*api.OldImage) (out []oldImage) {
	byDigest, images := map[string]*api.OldImage{}, map[string]store.Image{}
	for _, o := range old {
		byDigest[o.Digest] = o
	}
	for _, img := range list {
		images[img.Target.Digest.String()] = img
	}
	for _, o := range old {
		img, all := images[o.Digest]
		found := oldImage{Image: img, named: len(img.Tags) > 0}
		for _, d := range img.Targets {
			said := byDigest[d.String()]
			all = all && said != nil
			found.names = append(found.names, said.GetNames()...)
			found.named = found.named || said.GetNamed()
		}
		if all && hasOnly(img, found.names) {
			out = append(out, found)
		}
	}
	return out
}

// hasOnly reports whether each tag of an image is among the names, and each name by digest in one of their repositories.
func hasOnly(img store.Image, names []string) bool {
	for _, tag := range img.Tags {
		if !slices.Contains(names, wholeName(tag)) {
			return false
		}
	}
	for _, pinned := range img.Digests {
		repository, _, _ := strings.Cut(wholeName(pinned), "@")
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, repository+":") }) {
			return false
		}
	}
	return true
}

// fetch gets a copy of an image from other nodes.
func (k *Keeper) fetch(ctx context.Context, c *api.ImageCopy) {
	name, platforms := c.Repository+"@"+c.Digest, c.Platforms
	if len(platforms) == 0 { // only nodes of an older version have it
		platforms = []string{""}
	}
	_, lookupErr := k.Images.Store.Get(ctx, name)
	isNew := errdefs.IsNotFound(lookupErr)

	var err error
	for i := 0; err == nil && i < len(platforms); i++ {
		_, err = k.Images.Store.Pull(ctx, name, store.PullOptions{Platform: platforms[i], PeersOnly: c.ForFailover})
	}
	if err == nil && c.ForFailover && isNew {
		err = k.Images.markFailover(ctx, name, "1")
	}

	if err != nil && ctx.Err() == nil {
		k.Logger.Warn("cannot fetch a second copy of an image that the cluster needs", "image", name, "err", err)
	}
	if k.tried == nil {
		k.tried = map[string]time.Time{}
	}
	k.tried[c.Digest] = time.Now()
}
