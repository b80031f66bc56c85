package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/errdefs"

	nodeimages "skein/agent/images"
	"skein/agent/images/share"
	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/image"
)

const (
	copiesAgain = time.Minute      // after something could not be fetched
	copiesLook  = 10 * time.Minute // people remove images, and managers come and go
	labelCopy   = "skein/copy"     // of an image record: imagecopies made it
)

// keepCopies has this node hold its part of what was pushed to the registries of the cluster's nodes.
func (n *clusterNode) keepCopies(ctx context.Context) error {
	node := copiesHere{n.registry.images, n.registry.backend}
	if n.manager == nil || n.registry.noCopies {
		return share.KeepCopies(ctx, node, nil) // it may have had some
	}
	select {
	case <-n.manager.Ready():
	case <-ctx.Done():
		return nil
	}
	w := n.manager.Store().Watch(store.KindImageName)
	defer w.Close()
	for {
		next := copiesLook
		if err := share.KeepCopies(ctx, node, n.copiesPart()); err != nil && ctx.Err() == nil {
			n.log.Info("copies of pushed images are missing: trying again", "err", err)
			next = copiesAgain
		}
		timer := time.NewTimer(next)
		select {
		case <-w.C():
			w.Take()
		case <-timer.C:
		case <-ctx.Done():
		}
		if timer.Stop(); ctx.Err() != nil {
			return nil
		}
	}
}

func (n *clusterNode) copiesPart() (part []string) {
	n.manager.Store().View(func(tx store.ReadTx) {
		var managers []string
		for _, m := range tx.Nodes() {
			if m.Role == api.RoleManager {
				managers = append(managers, m.Id)
			}
		}
		part = share.CopiesOf(n.id.NodeID(), managers, tx.ImageNames(), n.registry.host)
	})
	return part
}

// copiesHere implements share.CopyStore.
type copiesHere struct {
	image.Store
	backend *nodeimages.Backend
}

// has reports whether an image is such a copy, or that cannot be told.
func (c copiesHere) has(ctx context.Context, img image.Image) bool {
	copies, err := c.Copies(ctx)
	return err != nil || slices.ContainsFunc(img.Digests, func(name string) bool { return slices.Contains(copies, name) })
}

func (c copiesHere) Copies(ctx context.Context) (out []string, err error) {
	parts, err := image.PartsOf(c.Store)
	if err != nil {
		return nil, err
	}
	all, err := parts.Images.List(parts.Context(ctx), `labels."`+labelCopy+`"==1`)
	for _, i := range all {
		out = append(out, i.Name)
	}
	return out, err
}

func (c copiesHere) Fetch(ctx context.Context, name string) error {
	if _, err := c.Pull(ctx, name, image.PullOptions{}); err != nil {
		return err
	}
	return c.mark(ctx, name, "1")
}

func (c copiesHere) mark(ctx context.Context, name, value string) error {
	parts, err := image.PartsOf(c.Store)
	if err != nil {
		return err
	}
	_, err = parts.Images.Update(parts.Context(ctx), images.Image{Name: name, Labels: map[string]string{labelCopy: value}}, "labels."+labelCopy)
	return err
}

// Drop leaves a copy that a service or a rollback may need as an ordinary image of the cluster, which goes when it is old.
func (c copiesHere) Drop(ctx context.Context, name string) error {
	img, err := c.Get(ctx, name)
	if err == nil && c.backend.MayBeNeeded(ctx, img) {
		return c.mark(ctx, name, "")
	}
	if _, _, err := c.Remove(ctx, name, true); err != nil && !errdefs.IsNotFound(err) {
		return err
	}
	return nil
}
