// Package commit makes images without a build: of what a container changed, and of a tar file.
//
// It writes into the node's image store and gives an image its name last, so that a failure or a crash leaves nothing. Layers are read by
// handle and stored as gzip, which every registry takes. Used by agent/images.
package commit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/images"
	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/klauspost/compress/gzip"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
	"skein/runtime/layer"
)

// maxLayers is docker's own bound, and the store's.
const maxLayers = 127

// Options describe the new image.
type Options struct {
	Name      string // may be empty: an image without a name
	Author    string
	Comment   string
	CreatedBy string // what made the layer, for the history
	Config    dockerspec.DockerOCIImageConfig
}

// Container makes an image of the container with this ID: its image, parent, and what it changed. skip is that of layer.Pack.
func Container(ctx context.Context, parts image.Parts, id string, parent image.Image, skip func(string) bool, o Options) (digest.Digest, error) {
	ctx = parts.Context(ctx)
	m, err := images.Manifest(ctx, parts.Content, parent.Manifest, platforms.All)
	if err != nil {
		return "", fmt.Errorf("manifest of image %s: %w", parent.ID, err)
	}
	if len(m.Layers) >= maxLayers {
		return "", fmt.Errorf("image %s has %d layers already, %d are allowed: rebuild it with fewer instructions: %w", parent.ID, len(m.Layers), maxLayers, errdefs.ErrFailedPrecondition)
	}
	mounts, err := parts.Snapshots.Mounts(ctx, id)
	if err != nil {
		return "", fmt.Errorf("writable layer: %w", err)
	}
	upper, _, err := parts.Directories(mounts)
	if err != nil {
		return "", err
	}
	doc := dockerspec.DockerOCIImage{Image: parent.Config}
	for i := range m.Layers {
		m.Layers[i].MediaType = ociType(m.Layers[i].MediaType)
	}
	return publish(ctx, parts, doc, m.Layers, o, func(w io.Writer) error { return layer.Pack(ctx, w, upper, skip) })
}

// Import makes an image of one layer from a tar file, which may be compressed.
func Import(ctx context.Context, parts image.Parts, r io.Reader, p ocispec.Platform, o Options) (digest.Digest, error) {
	plain, err := layer.Decompress(r)
	if err != nil {
		return "", err
	}
	defer plain.Close()
	doc := dockerspec.DockerOCIImage{Image: ocispec.Image{Platform: p, RootFS: ocispec.RootFS{Type: "layers"}}}
	return publish(parts.Context(ctx), parts, doc, nil, o, func(w io.Writer) error {
		_, err := io.Copy(w, plain)
		return err
	})
}

// publish stores the layer that write writes on top of layers, the documents, and the name.
func publish(ctx context.Context, parts image.Parts, doc dockerspec.DockerOCIImage, layers []ocispec.Descriptor, o Options, write func(io.Writer) error) (digest.Digest, error) {
	lease, err := parts.Leases.Create(ctx, leases.WithRandomID())
	if err != nil {
		return "", err
	}
	// The caller's context may be the reason for the end. What is left of a failure goes with the next collection.
	defer func() { _ = parts.Leases.Delete(context.WithoutCancel(ctx), lease) }()
	ctx = leases.WithLease(ctx, lease.ID)
	top, diffID, err := storeLayer(ctx, parts, lease.ID, write)
	if err != nil {
		return "", err
	}
	now := time.Now().UTC()
	doc.Created, doc.Author, doc.Config = &now, o.Author, o.Config
	doc.RootFS.DiffIDs = append(doc.RootFS.DiffIDs[:len(doc.RootFS.DiffIDs):len(doc.RootFS.DiffIDs)], diffID)
	doc.History = append(doc.History[:len(doc.History):len(doc.History)], ocispec.History{Created: &now, Author: o.Author, CreatedBy: o.CreatedBy, Comment: o.Comment})
	config, err := storeDocument(ctx, parts, ocispec.MediaTypeImageConfig, doc)
	if err != nil {
		return "", err
	}
	target, err := storeDocument(ctx, parts, ocispec.MediaTypeImageManifest, ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest, Config: config, Layers: append(layers, top),
	})
	if err != nil {
		return "", err
	}
	if o.Name == "" {
		return parts.Publish(ctx, target)
	}
	return parts.Publish(ctx, target, o.Name)
}

// storeLayer compresses what write writes into the store.
func storeLayer(ctx context.Context, parts image.Parts, ref string, write func(io.Writer) error) (d ocispec.Descriptor, diffID digest.Digest, err error) {
	blob, err := content.OpenWriter(ctx, parts.Content, content.WithRef("layer-"+ref))
	if err != nil {
		return d, "", err
	}
	defer blob.Close()
	zipped, plain := &counter{w: blob}, digest.Canonical.Digester()
	z := gzip.NewWriter(zipped)
	if err := write(io.MultiWriter(z, plain.Hash())); err != nil {
		return d, "", err
	}
	if err := z.Close(); err != nil {
		return d, "", err
	}
	d = ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayerGzip, Digest: blob.Digest(), Size: zipped.n}
	if err := blob.Commit(ctx, d.Size, d.Digest); err != nil && !errdefs.IsAlreadyExists(err) {
		return d, "", err
	}
	return d, plain.Digest(), nil
}

type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}

func storeDocument(ctx context.Context, parts image.Parts, mediaType string, v any) (ocispec.Descriptor, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return ocispec.Descriptor{}, err
	}
	d := ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(b), Size: int64(len(b))}
	return d, content.WriteBlob(ctx, parts.Content, "document-"+d.Digest.String(), bytes.NewReader(b), d)
}

// ociType is the OCI name of a layer's type: the bytes are the same, and one manifest has types of one family.
func ociType(t string) string {
	switch t {
	case images.MediaTypeDockerSchema2Layer:
		return ocispec.MediaTypeImageLayer
	case images.MediaTypeDockerSchema2LayerGzip:
		return ocispec.MediaTypeImageLayerGzip
	case images.MediaTypeDockerSchema2LayerZstd:
		return ocispec.MediaTypeImageLayerZstd
	}
	return t
}
