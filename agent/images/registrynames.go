package images

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/image"
	"skein/runtime/image/registry"
)

// pushedWait is how long a push waits for the image to be among the node's; large ones are a moment later.
const pushedWait = 10 * time.Second

// changed has node and cluster follow the registry: who pushed an image finds it in `docker images` as localhost:PORT/NAME:TAG, and services of
// that name run it; who deleted it finds neither. What is no image for this machine stays in the registry alone.
func (r *Registry) changed(ctx context.Context, n registry.Name) {
	ref := r.Host() + "/" + n.Repository + ":" + n.Tag
	if n.Target.Digest == "" {
		if _, _, err := r.cfg.Store.Remove(ctx, ref, true); err != nil && !errdefs.IsNotFound(err) {
			r.cfg.Logger.Warn("image was deleted from the registry but is still in the node's image list", "image", ref, "err", err)
		}
		r.unname(ctx, ref)
		return
	}
	done := make(chan error, 1)
	r.wg.Go(func() { done <- r.take(ref, n.Target.Digest) })
	timer := time.NewTimer(pushedWait)
	defer timer.Stop()
	select {
	case err := <-done:
		if err != nil {
			registry.Warn(ctx, err.Error())
		}
	case <-timer.C:
		registry.Warn(ctx, "the name "+ref+" has not moved yet: it does when the node has unpacked the image")
	case <-ctx.Done():
	}
}

// take unpacks an image of the registry, unless it is from here, and tells the cluster of its name. The error says why the name has not moved there.
func (r *Registry) take(ref string, d digest.Digest) error {
	img, err := r.cfg.Store.Get(r.ctx, ref)
	had := err == nil
	if !had || img.Target.Digest != d {
		img, err = r.cfg.Store.Pull(r.ctx, ref, image.PullOptions{})
	}
	if err != nil {
		r.cfg.Logger.Debug("cannot add the pushed image to the node's image list", "image", ref, "err", err)
		if !had && r.inCluster(r.ctx, ref) == nil {
			return nil // a chart, a signature: the name never meant an image
		}
		return fmt.Errorf("the name %s has not moved for containers and services, since this node cannot unpack what was pushed: %w", ref, err)
	}
	target := img.Target
	target.Platform = &ocispec.Platform{OS: img.Config.OS, Architecture: img.Config.Architecture, Variant: img.Config.Variant}
	ctx, cancel := context.WithTimeout(r.ctx, pushedWait/2) // for all names: the push still waits, and hears of a missing leader
	defer cancel()
	for _, name := range r.clusterNames(ref) {
		err = cmp.Or(err, r.cfg.MoveName(ctx, name, target, "push"))
	}
	return err
}

// clusterNames are what an image of this registry is called in the cluster: as on its node, and by the node's address.
func (r *Registry) clusterNames(ref string) []string {
	out := []string{ref}
	if addr := r.cfg.Cluster.Address(); addr.IsValid() {
		out = append(out, r.at(addr.String())+strings.TrimPrefix(ref, r.Host()))
	}
	return out
}

// unname takes a deleted image's names from the cluster. Workers may not: there the name goes when a manager's registry is told.
func (r *Registry) unname(ctx context.Context, ref string) {
	_, client, err := r.cfg.Cluster.Images(ctx)
	if err != nil {
		return // in no cluster
	}
	for _, name := range r.clusterNames(ref) {
		if _, err := client.RemoveImageName(ctx, &api.ImageNameRequest{Name: name}); err != nil && !errdefs.IsNotFound(api.FromGRPC(err)) {
			r.cfg.Logger.Info("cannot remove a deleted image's name from the cluster", "image", name, "err", err)
		}
	}
}

// newest is what a tag of the registry means elsewhere (registry.Config): in the cluster, if that was said after the push, whose image is fetched
// then; and for what was never pushed, among the node's images.
func (r *Registry) newest(ctx context.Context, repository, tag string, pushed time.Time) (digest.Digest, error) {
	ref := r.Host() + "/" + repository + ":" + tag
	img, err := r.cfg.Store.Get(ctx, ref)
	if rec := r.inCluster(ctx, ref); rec != nil && time.Unix(0, rec.Meta.GetUpdated()).After(pushed) {
		d := digest.Digest(rec.Digest)
		if img.Target.Digest == d {
			return d, nil
		}
		pinned := r.Host() + "/" + repository + "@" + rec.Digest
		if _, err := r.cfg.Store.Pull(ctx, pinned, image.PullOptions{}); err != nil {
			return "", err
		}
		return d, r.cfg.Store.Tag(ctx, pinned, ref)
	}
	if !pushed.IsZero() {
		return "", errdefs.ErrNotFound
	}
	return img.Target.Digest, err
}

// inCluster is what the cluster knows of a name; nil: nothing, or nothing that this node is told.
func (r *Registry) inCluster(ctx context.Context, ref string) *api.ImageNameRecord {
	_, client, err := r.cfg.Cluster.Images(ctx)
	if err != nil {
		return nil
	}
	reply, err := client.GetImageName(ctx, &api.ImageNameRequest{Name: ref})
	if err != nil {
		return nil
	}
	return reply.Name
}
