package daemon

import (
	"context"
	"fmt"
	"strings"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/pkg/labels"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api/imageowner"
	"skein/runtime/image"
)

// claimBuild is build.Config.Claim. It fails the build if the leader cannot record the owner, since the image would be open to every deployer.
func (d *daemon) claimBuild(ctx context.Context, target ocispec.Descriptor, names []string) error {
	stack := imageowner.StackOf(ctx)
	if stack == "" || len(names) == 0 {
		return nil
	}

	parts, err := image.PartsOf(d.store)
	if err != nil {
		return err
	}
	aliases, err := aliasesOf(ctx, parts, target)
	if err != nil {
		return fmt.Errorf("read the image %s: %w", names[0], err)
	}

	build := imageowner.Build{Stack: stack, Names: names, Digest: target.Digest.String(), Aliases: aliases, Existed: d.hadImage(ctx, parts, target)}
	if err := d.cluster.ClaimBuild(ctx, build); err != nil {
		return fmt.Errorf("record that the image %s belongs to stack %s: %w; deploy again when the managers respond", names[0], stack, err)
	}
	return nil
}

// aliasesOf lists the digests of the manifests and configs below an index or a manifest. A node runs the image by any of them.
func aliasesOf(ctx context.Context, parts image.Parts, target ocispec.Descriptor) (aliases []string, _ error) {
	children, err := images.Children(parts.Context(ctx), parts.Content, target)
	if err != nil {
		return nil, err
	}

	for _, child := range children {
		switch {
		case images.IsConfigType(child.MediaType):
			aliases = append(aliases, child.Digest.String())
		case images.IsManifestType(child.MediaType):
			below, err := aliasesOf(ctx, parts, child)
			if err != nil {
				return nil, err
			}
			aliases = append(aliases, child.Digest.String())
			aliases = append(aliases, below...)
		}
	}
	return aliases, nil
}

// hadImage reports whether the result of a build is an image that the node has already, or that the builder has pulled as a base.
func (d *daemon) hadImage(ctx context.Context, parts image.Parts, target ocispec.Descriptor) bool {
	if _, err := d.store.Get(ctx, target.Digest.String()); err == nil {
		return true
	}

	info, _ := parts.Content.Info(parts.Context(ctx), target.Digest) // Without labels it counts as new, and gets an owner.
	for key := range info.Labels {
		if strings.HasPrefix(key, labels.LabelDistributionSource+".") {
			return true
		}
	}
	return false
}
