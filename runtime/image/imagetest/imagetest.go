// Package imagetest has what tests of images need and the product does not.
package imagetest

import (
	"archive/tar"
	"encoding/json"
	"io"
	"time"

	"github.com/containerd/containerd/v2/core/images"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
)

// WriteArchive writes the image as an OCI archive that Load reads, named ref.
func WriteArchive(w io.Writer, a image.Artifact, ref string) error {
	n, err := reference.ParseDockerRef(ref)
	if err != nil {
		return err
	}
	m := ocispec.Descriptor{MediaType: a.MediaType, Digest: a.Digest(), Size: int64(len(a.Manifest))}
	m.Annotations = map[string]string{images.AnnotationImageName: n.String()}
	index, err := json.Marshal(ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex,
		Manifests: []ocispec.Descriptor{m}})
	if err != nil {
		return err
	}
	tw := tar.NewWriter(w)
	write := func(name string, b []byte) error {
		if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(b)), ModTime: time.Unix(0, 0)}); err != nil {
			return err
		}
		_, err := tw.Write(b)
		return err
	}
	if err := write(ocispec.ImageLayoutFile, []byte(`{"imageLayoutVersion":"1.0.0"}`)); err != nil {
		return err
	}
	for _, b := range [][]byte{a.Layer, a.Config, a.Manifest} {
		if err := write("blobs/sha256/"+digest.FromBytes(b).Encoded(), b); err != nil {
			return err
		}
	}
	if err := write(ocispec.ImageIndexFile, index); err != nil {
		return err
	}
	return tw.Close()
}
