package build_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/platforms"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/build/client"
	"skein/runtime/image"
	"skein/runtime/image/registry"
	"skein/runtime/image/registry/registrytest"
)

func TestBaseImageIsUnpackedOnce(t *testing.T) {
	for _, c := range []struct {
		name      string
		pullFirst bool
	}{
		{"pulled before the build", true},
		{"fetched by the build", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t, t.TempDir())
			defer n.close(t)
			base := serveImage(t, imageWithProgram(t, "genuine"))

			if c.pullFirst {
				n.pull(t, base)
			}
			n.must(t, files{"Dockerfile": "FROM " + base + "\nCOPY a /", "a": "a"}, client.Options{Tags: []string{"app"}})
			n.pull(t, base)

			if layers := n.bottomLayers(t); len(layers) != 1 {
				t.Errorf("the base image's layer is stored as %q, want it once", layers)
			}
		})
	}
}

// TestLayerWithWrongDigestIsNotShared holds the condition under which builds may share unpacked layers with pulls.
func TestLayerWithWrongDigestIsNotShared(t *testing.T) {
	n := newNode(t, t.TempDir())
	defer n.close(t)
	genuine := imageWithProgram(t, "genuine")
	wrong := imageWithProgram(t, "wrong")
	wrong.Config = genuine.Config
	out := t.TempDir()
	copyProgram := func(from image.Artifact) error {
		dockerfile := "FROM scratch\nCOPY --from=" + serveImage(t, from) + " /program /"
		_, _, err := n.build(t, files{"Dockerfile": dockerfile}, client.Options{Outputs: []string{out}})
		return err
	}

	if err := copyProgram(wrong); err == nil {
		t.Error("a build took a layer whose content has another digest than its image says")
	}

	if err := copyProgram(genuine); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(out, "program")); !bytes.Equal(got, []byte("genuine")) {
		t.Errorf("the genuine image has the program %q: %v", got, err)
	}
}

func imageWithProgram(t *testing.T, content string) image.Artifact {
	t.Helper()
	a, err := image.FromBinary("/program", []byte(content), platforms.DefaultSpec(), ocispec.ImageConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// serveImage puts an image's config and layer into a new registry, and returns the image's name.
func serveImage(t *testing.T, a image.Artifact) string {
	t.Helper()
	r := registrytest.New(t, registry.Config{})
	config := r.Upload("base", a.Config)
	config.MediaType = ocispec.MediaTypeImageConfig
	layer := r.Upload("base", a.Layer)
	layer.MediaType = ocispec.MediaTypeImageLayerGzip

	manifest := ocispec.Manifest{MediaType: ocispec.MediaTypeImageManifest, Config: config, Layers: []ocispec.Descriptor{layer}}
	manifest.SchemaVersion = 2
	body, err := json.Marshal(manifest)
	if err != nil {
		t.Fatal(err)
	}
	r.Do(http.MethodPut, "/v2/base/manifests/1", body, "Content-Type", manifest.MediaType).Want(http.StatusCreated, "")
	return strings.TrimPrefix(r.URL, "http://") + "/base:1"
}

func (n *node) pull(t *testing.T, name string) {
	t.Helper()
	if _, err := n.images.Pull(t.Context(), name, image.PullOptions{}); err != nil {
		t.Fatal(err)
	}
}

// bottomLayers returns the names of the finished snapshots that have no parent.
func (n *node) bottomLayers(t *testing.T) (names []string) {
	t.Helper()
	parts, err := image.PartsOf(n.images)
	if err != nil {
		t.Fatal(err)
	}
	err = parts.Snapshots.Walk(parts.Context(t.Context()), func(_ context.Context, info snapshots.Info) error {
		if info.Kind == snapshots.KindCommitted && info.Parent == "" {
			names = append(names, info.Name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}
