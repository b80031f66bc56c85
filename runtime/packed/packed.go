// Package packed describes the image that holds a bound folder or file of a project, when that is too large for secrets.
//
// A client makes only the layer. Managers derive the rest from it and the stack's name, so no two stacks have the same image, and nobody
// can claim an image without having its content.
package packed

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Limits of one bound path.
const (
	MaxFiles = 200_000
	MaxBytes = 2 << 30

	// maxLayerBytes leaves room for the headers of files and folders.
	maxLayerBytes = MaxBytes + 1<<30
)

// MaxMounts is how many images a container can mount: each is a descriptor that goes to the supervisor.
const MaxMounts = 16

// Host begins the names of these images. No node asks it for anything.
const Host = "files.skein.invalid"

// LabelStack is the label of an image's configuration that has the name of its stack.
const LabelStack = "io.skein.files.stack"

// Layer is an uncompressed tar archive without times and owners. It has the bound path at Subpath.
type Layer struct {
	Digest string
	Size   int64
}

// Check returns an error unless a client could have made the layer.
func (l Layer) Check() error {
	d := digest.Digest(l.Digest)
	if d.Validate() != nil || d.Algorithm() != digest.SHA256 || l.Size <= 0 || l.Size > maxLayerBytes {
		return fmt.Errorf("packed files need a SHA-256 digest and a size of 1 to %d bytes", int64(maxLayerBytes))
	}
	return nil
}

// Image is the image of a layer for one stack.
type Image struct {
	Repository       string
	Layer            Layer
	Config, Manifest []byte
}

var notInRepositories = regexp.MustCompile(`[^a-z0-9]+`)

// ImageOf must keep its result from release to release. Otherwise an upgrade would upload all folders again, and replace their tasks.
func ImageOf(stack string, layer Layer) Image {
	layerDigest := digest.Digest(layer.Digest)

	// Without an architecture, nodes of every platform take it.
	config, _ := json.Marshal(ocispec.Image{ // plain types
		Platform: ocispec.Platform{OS: "linux"},
		Config:   ocispec.ImageConfig{Labels: map[string]string{LabelStack: stack}},
		RootFS:   ocispec.RootFS{Type: "layers", DiffIDs: []digest.Digest{layerDigest}},
	})
	manifest, _ := json.Marshal(ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2},
		MediaType: ocispec.MediaTypeImageManifest,
		Config:    ocispec.Descriptor{MediaType: ocispec.MediaTypeImageConfig, Digest: digest.FromBytes(config), Size: int64(len(config))},
		Layers:    []ocispec.Descriptor{{MediaType: ocispec.MediaTypeImageLayer, Digest: layerDigest, Size: layer.Size}},
	})

	name := strings.Trim(notInRepositories.ReplaceAllString(strings.ToLower(stack), "-"), "-")
	return Image{Repository: Host + "/" + name, Layer: layer, Config: config, Manifest: manifest}
}

// Digest is that of the manifest.
func (i Image) Digest() digest.Digest { return digest.FromBytes(i.Manifest) }

// Name is the image as specs have it.
func (i Image) Name() string { return i.Repository + "@" + i.Digest().String() }

// IsImage reports whether a name is that of a packed path.
func IsImage(name string) bool { return strings.HasPrefix(name, Host+"/") }

const (
	root = "project"
	// parent stands for "..", which no subpath may have.
	parent = "(parent)"
)

// Subpath returns where an image has a path of the project, such as ./site. It is the only record of that path in a spec.
func Subpath(inProject string) string {
	parts := strings.Split(path.Clean(inProject), "/")
	for i, part := range parts {
		if part == ".." {
			parts[i] = parent
		}
	}
	return path.Join(root, path.Join(parts...))
}

// Mount returns the mount that takes the place of a bind.
func (i Image) Mount(inProject, target string) mount.Mount {
	return mount.Mount{Type: mount.TypeImage, Source: i.Name(), Target: target, ReadOnly: true, ImageOptions: &mount.ImageOptions{Subpath: Subpath(inProject)}}
}

// PathOf returns the path of the project that a mount has in an image, or "" for any other mount.
func PathOf(m mount.Mount) string {
	if m.Type != mount.TypeImage || !IsImage(m.Source) || m.ImageOptions == nil {
		return ""
	}
	return InProject(m.ImageOptions.Subpath)
}

// InProject is the reverse of Subpath.
func InProject(subpath string) string {
	rest := strings.TrimPrefix(subpath, root)
	if strings.HasPrefix(rest, "/"+parent) {
		return strings.ReplaceAll(rest[1:], parent, "..")
	}
	return "." + rest
}
