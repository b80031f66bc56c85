package images

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/runtime/errkind"
	store "skein/runtime/image"
)

const (
	askTimeout    = 10 * time.Second // for the leader, an election included
	removeTimeout = 2 * time.Second  // rmi works without a leader, and should not wait long for one
)

// Cluster is how this node reaches the managers.
type Cluster interface {
	// Images is a client of the managers' images service and this node's id. Outside a cluster the error is api.ErrNoCluster.
	Images(ctx context.Context) (nodeID string, client api.ImagesClient, err error)
}

// ask tells the leader of all images of the node, and returns what it says of them: nothing outside a cluster. After an error, be it no leader or
// one of an older version, any image may be needed.
func (b *Backend) ask(ctx context.Context, list []store.Image, offer *api.CopyOffer, leaving ...digest.Digest) (*api.SyncImagesReply, error) {
	if b.Cluster == nil {
		return &api.SyncImagesReply{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	node, client, err := b.Cluster.Images(ctx)
	if errors.Is(err, api.ErrNoCluster) {
		return &api.SyncImagesReply{}, nil
	}
	if err != nil {
		return nil, err
	}
	copies, err := b.failoverCopies(ctx)
	if err != nil {
		return nil, err
	}
	req := &api.SyncImagesRequest{NodeId: node, Offer: offer}
	for _, img := range list {
		aliases, available := []string{img.ID.String()}, []string{}
		for _, tag := range img.Tags {
			aliases = append(aliases, wholeName(tag))
		}
		for _, v := range img.Local() {
			aliases = append(aliases, v.Manifest.Digest.String())
			available = append(available, platforms.Format(v.Platform()))
		}
		slices.Sort(available)
		available = slices.Compact(available)
		for _, d := range img.Targets {
			req.Images = append(req.Images, &api.HeldImage{
				Digest: d.String(), Aliases: aliases, Platforms: available, Pulled: b.pulled(ctx, img, d), Leaving: slices.Contains(leaving, d),
				Size: img.Size + img.ContentSize, FailoverCopy: copies.has(img),
			})
		}
	}
	reply, err := client.SyncImages(ctx, req)
	return reply, api.FromGRPC(err)
}

// wholeName spells a name with its host.
func wholeName(name string) string {
	n, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return name
	}
	return n.String()
}

// pulled reports whether an image came from a registry, or by its digest from another node.
func (b *Backend) pulled(ctx context.Context, img store.Image, target digest.Digest) bool {
	if len(img.Tags) == 0 && len(img.Digests) > 0 {
		return true
	}
	info, _ := b.parts.Content.Info(b.parts.Context(ctx), target) // without labels it counts as made here, and stays
	for key := range info.Labels {
		if strings.HasPrefix(key, labels.LabelDistributionSource+".") {
			return true
		}
	}
	return false
}

// needOf is what the leader has said of an image that is needed, or nil.
func needOf(reply *api.SyncImagesReply, img store.Image) *api.NeededImage {
	for _, n := range reply.GetNeeded() {
		if slices.Contains(img.Targets, digest.Digest(n.Digest)) {
			return n
		}
	}
	return nil
}

// Needs says, by digest, what the cluster keeps images of this node for. It is empty if the leader does not say.
func (b *Backend) Needs(ctx context.Context) map[string]string {
	list, err := b.Store.List(ctx)
	if err != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	reply, _ := b.ask(ctx, list, nil)

	needs := map[string]string{}
	for _, n := range reply.GetNeeded() {
		needs[n.Digest] = n.By
	}
	return needs
}

// MayBeNeeded reports whether the cluster needs an image of this node, or cannot say.
func (b *Backend) MayBeNeeded(ctx context.Context, img store.Image) bool {
	list, err := b.Store.List(ctx)
	if err != nil {
		return true
	}
	reply, err := b.ask(ctx, list, nil)
	return err != nil || needOf(reply, img) != nil
}

// checkLastCopy refuses to remove the last copy of an image that the cluster needs, unless it is forced. The leader hears of a forced removal too:
// the next node that is asked to remove the image may have the last copy.
func (b *Backend) checkLastCopy(ctx context.Context, ref string, img store.Image, force bool) error {
	list, err := b.Store.List(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	reply, _ := b.ask(ctx, list, nil, img.Targets...) // a person has named the image, and must be able to free a disk without a leader
	n := needOf(reply, img)
	if force || n == nil || n.Elsewhere {
		return nil
	}
	return errkind.Conflict("conflict: unable to delete %s (must be forced) - %s needs this image, and no other node that is up has it", ref, n.By)
}

// spareNeeded takes the images that the cluster needs out of those that a prune has chosen. When the cluster cannot say, only those are left that a
// registry outside can give back.
func (b *Backend) spareNeeded(ctx context.Context, all, chosen []store.Image) []store.Image {
	if len(chosen) == 0 {
		return nil
	}
	reply, err := b.ask(ctx, all, nil)
	if err == nil {
		return slices.DeleteFunc(chosen, func(img store.Image) bool { return needOf(reply, img) != nil })
	}
	ctx, cancel := context.WithTimeout(ctx, 2*resolveTimeout) // the registries may be as far away as the managers
	defer cancel()
	c, before := Cleanup{Images: b, Outside: b.Outside}, len(chosen)
	chosen = slices.DeleteFunc(chosen, func(img store.Image) bool {
		_, outside, err := c.sources(ctx, img)
		return err != nil || !c.hasIt(ctx, candidate{img: img, outside: outside})
	})
	if len(chosen) < before {
		b.Logger.Warn(`the managers cannot say which images services need, so a prune leaves those that no registry has: prune again later, or use "docker rmi"`,
			"left", before-len(chosen), "err", err)
	}
	return chosen
}
