package packed

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"

	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// annotationName names an image in an archive.
const annotationName = "io.containerd.image.name"

// WriteArchive writes the image as "docker save" would, with the bytes of its layer from a reader. Whoever loads it checks their digest.
func (i Image) WriteArchive(w io.Writer, layer io.Reader) error {
	manifest := ocispec.Descriptor{
		MediaType: ocispec.MediaTypeImageManifest, Digest: i.Digest(), Size: int64(len(i.Manifest)),
		Annotations: map[string]string{annotationName: i.Name()},
	}
	index, err := json.Marshal(ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, Manifests: []ocispec.Descriptor{manifest}})
	if err != nil {
		return err
	}

	blob := func(d digest.Digest) string { return "blobs/sha256/" + d.Encoded() }
	files := []struct {
		name    string
		size    int64
		content io.Reader
	}{
		{blob(digest.Digest(i.Layer.Digest)), i.Layer.Size, layer},
		{blob(digest.FromBytes(i.Config)), int64(len(i.Config)), bytes.NewReader(i.Config)},
		{blob(i.Digest()), manifest.Size, bytes.NewReader(i.Manifest)},
		{ocispec.ImageIndexFile, int64(len(index)), bytes.NewReader(index)},
	}

	archive := tar.NewWriter(w)
	for _, f := range files {
		if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: f.name, Mode: 0o644, Size: f.size}); err != nil {
			return err
		}
		if _, err := io.Copy(archive, f.content); err != nil {
			return err
		}
	}
	return archive.Close()
}
