package image

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/images/archive"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// dockerImage is an entry of manifest.json, which is all that Docker's classic store reads. It has one variant of an image.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// exporter gathers what goes into an archive.
type exporter struct {
	s      *store
	opts   []archive.ExportOpt
	blobs  map[digest.Digest]bool
	docker []dockerImage
}

// Save implements Store.
func (s *store) Save(ctx context.Context, w io.Writer, refs []string, only ...ocispec.Platform) error {
	if len(refs) == 0 {
		return kind(errdefs.ErrInvalidArgument, "save images: none named")
	}
	ctx, done, err := s.lease(s.scope(ctx))
	if err != nil {
		return fmt.Errorf("save images: %w", err)
	}
	defer done()
	x := exporter{s: s, blobs: map[digest.Digest]bool{}}
	for _, ref := range refs {
		if err := x.add(ctx, ref, only); err != nil {
			return wrap("save", ref, err)
		}
	}
	if err := x.write(ctx, w); err != nil {
		return fmt.Errorf("save images: %w", err)
	}
	return nil
}

func (x *exporter) add(ctx context.Context, ref string, only []ocispec.Platform) error {
	x.s.names.RLock()
	defer x.s.names.RUnlock()
	img, record, err := getImage(ctx, x.s, ref)
	if err != nil {
		return err
	}
	chosen, err := img.Select(only...)
	if err != nil {
		return fmt.Errorf("image %w: pull it with --platform first", err)
	}
	first, err := x.s.describe(ctx, chosen[0].Manifest)
	if err != nil {
		return err
	}
	target, variants := img.Target, img.Variants
	// containerd's exporter cannot skip a nested index that is missing.
	if len(variants) == 0 || slices.ContainsFunc(variants, func(v Variant) bool { return images.IsIndexType(v.Manifest.MediaType) }) {
		target, variants = first.target, []Variant{{Manifest: first.manifest, Blobs: first.blobs()}}
	}
	lease, _ := leases.FromContext(ctx)
	for _, v := range variants {
		if v.Blobs == nil || !slices.ContainsFunc(chosen, func(c Image) bool { return c.Manifest.Digest == v.Manifest.Digest || c.Manifest.Digest == v.Attests() }) {
			continue
		}
		documents := append(slices.Clip(v.indexes), v.Manifest)
		for _, d := range documents { // the image may be removed while it is written
			if err := x.s.leases.AddResource(ctx, leases.Lease{ID: lease}, leases.Resource{ID: d.Digest.String(), Type: "content"}); err != nil {
				return err
			}
		}
		for _, b := range append(documents, v.Blobs...) {
			x.blobs[b.Digest] = true
		}
	}
	var names []string
	entry := x.dockerEntry(first)
	if _, tag, _ := splitRecord(record); tag != "" {
		names, entry.RepoTags = []string{record}, append(entry.RepoTags, familiar(record))
	}
	x.opts = append(x.opts, archive.WithManifest(target, names...))
	return nil
}

func (x *exporter) dockerEntry(d *details) *dockerImage {
	var files []string
	for _, b := range d.blobs() {
		files = append(files, path.Join(ocispec.ImageBlobsDir, b.Digest.Algorithm().String(), b.Digest.Encoded()))
	}
	i := slices.IndexFunc(x.docker, func(e dockerImage) bool { return e.Config == files[0] })
	if i < 0 {
		i, x.docker = len(x.docker), append(x.docker, dockerImage{Config: files[0], Layers: files[1:]})
	}
	return &x.docker[i]
}

// write makes manifest.json itself: containerd's exporter would look for the same platform in every index, whether it is here or not.
func (x *exporter) write(ctx context.Context, w io.Writer) error {
	b, err := json.Marshal(x.docker)
	if err != nil {
		return err
	}
	tw := tar.NewWriter(w)
	if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: "manifest.json", Mode: 0o644, Size: int64(len(b))}); err != nil {
		return err
	}
	if _, err := tw.Write(b); err != nil {
		return err
	}
	if err := tw.Flush(); err != nil { // Export continues the archive and ends it
		return err
	}
	return archive.Export(ctx, x.s.content, w, append(x.opts, archive.WithSkipDockerManifest(), archive.WithSkipMissing(x.s.content),
		archive.WithBlobFilter(func(d ocispec.Descriptor) bool { return x.blobs[d.Digest] }))...)
}
