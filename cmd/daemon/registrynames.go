package daemon

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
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
func (r *nodeRegistry) changed(ctx context.Context, n registry.Name) {
	ref := r.host + "/" + n.Repository + ":" + n.Tag
	if n.Target.Digest == "" {
		if _, _, err := r.images.Remove(ctx, ref, true); err != nil && !errdefs.IsNotFound(err) {
			r.log.Warn("image was deleted from the registry but is still in the node's image list", "image", ref, "err", err)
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
func (r *nodeRegistry) take(ref string, d digest.Digest) error {
	img, err := r.images.Get(r.ctx, ref)
	had := err == nil
	if !had || img.Target.Digest != d {
		img, err = r.images.Pull(r.ctx, ref, image.PullOptions{})
	}
	if err != nil {
		r.log.Debug("cannot add the pushed image to the node's image list", "image", ref, "err", err)
		if !had && r.inCluster(r.ctx, ref) == nil {
			return nil // a chart, a signature: the name never meant an image
		}
		return fmt.Errorf("the name %s has not moved for containers and services, since this node cannot unpack what was pushed: %w", ref, err)
	}
	if r.member == nil || r.member.images == nil {
		return nil
	}
	target := img.Target
	target.Platform = &ocispec.Platform{OS: img.Config.OS, Architecture: img.Config.Architecture, Variant: img.Config.Variant}
	ctx, cancel := context.WithTimeout(r.ctx, pushedWait/2) // for all names: the push still waits, and hears of a missing leader
	defer cancel()
	for _, name := range r.callings(ref) {
		err = cmp.Or(err, r.member.images.MoveName(ctx, name, target, "push"))
	}
	return err
}

// callings are what an image of this registry is called in the cluster: as on its node, and by the node's address.
func (r *nodeRegistry) callings(ref string) []string {
	out := []string{ref}
	if n := r.member.current(); n != nil {
		if ap, err := netip.ParseAddrPort(n.settings.RPCAddr); err == nil {
			_, port, _ := strings.Cut(r.host, ":")
			out = append(out, net.JoinHostPort(ap.Addr().String(), port)+strings.TrimPrefix(ref, r.host))
		}
	}
	return out
}

// unname takes a deleted image's names from the cluster. Workers may not: there the name goes when a manager's registry is told.
func (r *nodeRegistry) unname(ctx context.Context, ref string) {
	if r.cluster == nil {
		return
	}
	_, client, err := r.cluster.Images(ctx)
	if err != nil {
		return // in no cluster
	}
	for _, name := range r.callings(ref) {
		if _, err := client.RemoveImageName(ctx, &api.ImageNameRequest{Name: name}); err != nil && !errdefs.IsNotFound(api.FromGRPC(err)) {
			r.log.Info("cannot remove a deleted image's name from the cluster", "image", name, "err", err)
		}
	}
}

// newest is what a tag of the registry means elsewhere (registry.Config): in the cluster, if that was said after the push, whose image is fetched
// then; and for what was never pushed, among the node's images.
func (r *nodeRegistry) newest(ctx context.Context, repository, tag string, pushed time.Time) (digest.Digest, error) {
	ref := r.host + "/" + repository + ":" + tag
	img, err := r.images.Get(ctx, ref)
	if rec := r.inCluster(ctx, ref); rec != nil && time.Unix(0, rec.Meta.GetUpdated()).After(pushed) {
		d := digest.Digest(rec.Digest)
		if img.Target.Digest == d {
			return d, nil
		}
		pinned := r.host + "/" + repository + "@" + rec.Digest
		if _, err := r.images.Pull(ctx, pinned, image.PullOptions{}); err != nil {
			return "", err
		}
		return d, r.images.Tag(ctx, pinned, ref)
	}
	if !pushed.IsZero() {
		return "", errdefs.ErrNotFound
	}
	return img.Target.Digest, err
}

// inCluster is what the cluster knows of a name; nil: nothing, or nothing that this node is told.
func (r *nodeRegistry) inCluster(ctx context.Context, ref string) *api.ImageNameRecord {
	if r.cluster == nil {
		return nil
	}
	_, client, err := r.cluster.Images(ctx)
	if err != nil {
		return nil
	}
	reply, err := client.GetImageName(ctx, &api.ImageNameRequest{Name: ref})
	if err != nil {
		return nil
	}
	return reply.Name
}
