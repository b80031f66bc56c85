// This file takes the bound folders that a deploy sends as images.

package daemon

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/skeinapi"
	"skein/manager/api/endpoint"
	"skein/manager/api/imageowner"
	"skein/manager/api/project"
	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/packed"
)

func packedImageOf(r skeinapi.Request) (packed.Image, error) {
	size, _ := strconv.ParseInt(r.Query.Get("size"), 10, 64) // Check refuses 0.
	layer := packed.Layer{Digest: r.Query.Get("digest"), Size: size}
	if err := layer.Check(); err != nil {
		return packed.Image{}, errkind.Invalid("%v", err)
	}
	return packed.ImageOf(r.Ref, layer), nil
}

// keepFiles fetches the image from other nodes if this one lacks it. Their reports may be out of date, and a wrong yes would fail the tasks.
func (d *daemon) keepFiles(ctx context.Context, r skeinapi.Request) (project.KeptFiles, error) {
	img, err := packedImageOf(r)
	if err != nil {
		return project.KeptFiles{}, err
	}

	if _, err := d.fetchPacked(ctx, img.Name()); err != nil {
		return project.KeptFiles{}, ctx.Err() // Whatever the cause, an upload replaces the image.
	}
	return project.KeptFiles{Stored: true}, d.claimFiles(ctx, r.Ref, img)
}

func (d *daemon) fetchPacked(ctx context.Context, name string) (image.Image, error) {
	if img, err := d.store.Get(ctx, name); err == nil {
		return img, nil
	}
	return d.store.Pull(ctx, name, image.PullOptions{})
}

// openPacked is manager.Config.OpenPacked.
func (d *daemon) openPacked(ctx context.Context, name string) (io.ReadCloser, error) {
	parts, err := image.PartsOf(d.store)
	if err != nil {
		return nil, err
	}
	img, err := d.fetchPacked(ctx, name)
	if err != nil {
		return nil, err
	}

	// The layer is not compressed, so its ID is also the digest of its blob.
	layers := img.Config.RootFS.DiffIDs
	if len(layers) != 1 {
		return nil, fmt.Errorf("image %s has %d layers, and uploaded files have one", name, len(layers))
	}
	blob, err := parts.Content.ReaderAt(parts.Context(ctx), ocispec.Descriptor{Digest: layers[0]})
	if err != nil {
		return nil, err
	}

	return struct {
		io.Reader
		io.Closer
	}{bufio.NewReader(io.NewSectionReader(blob, 0, blob.Size())), blob}, nil
}

func (d *daemon) uploadFiles(ctx context.Context, r skeinapi.Request) (endpoint.None, error) {
	img, err := packedImageOf(r)
	if err != nil {
		return endpoint.None{}, err
	}

	// The owner comes first. Without a record the image would be open to every deployer, and would never be removed.
	if err := d.claimFiles(ctx, r.Ref, img); err != nil {
		return endpoint.None{}, err
	}

	archive, writer := io.Pipe()
	defer archive.Close()
	go func() { writer.CloseWithError(img.WriteArchive(writer, r.HTTP.Body)) }()
	if _, err := d.store.Load(ctx, archive); err != nil {
		return endpoint.None{}, fmt.Errorf("store files of stack %s: %w", r.Ref, err)
	}

	d.share.Changed()
	return endpoint.None{}, nil
}

// claimFiles also gives an image that nothing needs another hour, in which the deploy is stored.
func (d *daemon) claimFiles(ctx context.Context, stack string, img packed.Image) error {
	build := imageowner.Build{
		Stack:   stack,
		Names:   []string{img.Repository},
		Digest:  img.Digest().String(),
		Aliases: []string{digest.FromBytes(img.Config).String()},
	}
	if err := d.cluster.ClaimBuild(ctx, build); err != nil {
		return fmt.Errorf("record that uploaded files belong to stack %s: %w; deploy again when the managers respond", stack, err)
	}
	return nil
}
