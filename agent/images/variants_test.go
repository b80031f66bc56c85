package images

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/runtime/image"
)

const native = runtime.GOARCH

func linux(archs string) (out []ocispec.Platform) {
	for arch := range strings.FieldsSeq(archs) {
		out = append(out, ocispec.Platform{OS: "linux", Architecture: arch})
	}
	return out
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// multiPlatform is an archive of app:1 for s390x, this machine and riscv64, each with an attestation. Of ppc64le it lacks the layer.
func (w *world) multiPlatform(nested bool) io.Reader {
	var files []string
	text := func(v any) []byte {
		b, err := json.Marshal(v)
		w.check(err)
		return b
	}
	blob := func(mediaType string, b []byte) ocispec.Descriptor {
		d := digest.FromBytes(b)
		files = append(files, "blobs/sha256/"+d.Encoded(), string(b))
		return ocispec.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(b))}
	}
	var index ocispec.Index
	for _, p := range linux("s390x " + native + " riscv64 ppc64le") {
		art, err := image.FromBinary("/arch", []byte(p.Architecture), p, ocispec.ImageConfig{})
		w.check(err)
		if blob("", art.Config); p.Architecture != "ppc64le" {
			blob("", art.Layer)
		}
		m := blob(art.MediaType, art.Manifest)
		m.Platform = &p
		statement := blob("application/vnd.in-toto+json", text(p.Architecture))
		statement.Annotations = map[string]string{"in-toto.io/predicate-type": "sbom"}
		a := blob(ocispec.MediaTypeImageManifest, text(ocispec.Manifest{Config: blob(ocispec.MediaTypeImageConfig, []byte("{}")), Layers: []ocispec.Descriptor{statement}}))
		a.Platform = &ocispec.Platform{OS: "unknown", Architecture: "unknown"}
		a.Annotations = map[string]string{"vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": m.Digest.String()}
		index.Manifests = append(index.Manifests, m, a)
	}
	top := blob(ocispec.MediaTypeImageIndex, text(index))
	if nested {
		top = blob(ocispec.MediaTypeImageIndex, text(ocispec.Index{Manifests: []ocispec.Descriptor{top}}))
	}
	top.Annotations = map[string]string{ocispec.AnnotationRefName: "app:1"}
	return tarFile(w.t, append(files, "index.json", string(text(ocispec.Index{Manifests: []ocispec.Descriptor{top}})))...)
}

func (w *world) load(r io.Reader, archs string) error {
	return w.ImageLoad(w.t.Context(), r, func(jsonstream.Message) {}, linux(archs)...)
}

// hasVariants checks that the store holds one image with these variants, the default first, and nothing else.
func (w *world) hasVariants(want string) {
	w.t.Helper()
	ctx := w.t.Context()
	w.check(w.parts.Collect(w.parts.Context(ctx)))
	list, err := w.ImageList(ctx, false, nil)
	if err != nil || len(list) != 1 || len(list[0].Manifests) != 8 {
		w.t.Fatalf("list: %+v, %v", list, err)
	}
	var got []string
	for _, m := range list[0].Manifests {
		if _, err := w.parts.Content.Info(w.parts.Context(ctx), m.Descriptor.Digest); (err == nil) != m.Available {
			w.t.Errorf("%s %s: available %t, in the store: %v", m.Kind, m.ID, m.Available, err)
		}
		if m.ImageData == nil {
			continue
		}
		p := m.ImageData.Platform
		img, err := w.ImageInspect(ctx, "app:1", p)
		if !m.Available && errdefs.IsNotFound(err) {
			continue
		}
		if err != nil || img.Descriptor.Digest != m.Descriptor.Digest || !slices.Contains(img.RepoTags, "app:1") {
			w.t.Errorf("inspect %s: %+v, %v", p.Architecture, img, err)
		}
		got = append(got, img.Architecture)
		if s, err := w.ImageAttestations(ctx, "app:1", []string{"sbom"}, true, p); err != nil || len(s) != 1 || string(*s[0].Statement) != `"`+p.Architecture+`"` {
			w.t.Errorf("attestations of %s: %+v, %v", p.Architecture, s, err)
		}
	}
	if strings.Join(got, " ") != want {
		w.t.Errorf("variants %q, want %q", got, want)
	}
}

// hookWriter calls a function before each write.
type hookWriter struct {
	buffer bytes.Buffer
	before func()
}

func (h *hookWriter) Write(p []byte) (int, error) {
	h.before()
	return h.buffer.Write(p)
}

func TestSaveAndLoadVariants(t *testing.T) {
	w := newWorld(t)
	remove := func() {
		_, err := w.ImageRemove(t.Context(), "app:1", false)
		w.check(err)
	}
	for _, c := range []struct {
		nested           bool
		save, load, want string
	}{
		{false, "", "", native + " s390x riscv64"},
		{true, "riscv64 s390x", "", "s390x riscv64"},
		{false, "", "riscv64", "riscv64"},
	} {
		w.check(w.load(w.multiPlatform(c.nested), ""))
		if err := w.ImageSave(t.Context(), []string{"app:1"}, io.Discard, linux("ppc64le")...); !errdefs.IsNotFound(err) {
			t.Errorf("save of a missing variant: %v", err)
		}
		out := hookWriter{before: sync.OnceFunc(remove)} // a save outlasts its image
		w.check(w.ImageSave(t.Context(), []string{"app:1"}, &out, linux(c.save)...))
		w.check(w.parts.Collect(w.parts.Context(t.Context())))
		var classic []struct{ RepoTags, Layers []string }
		tr := tar.NewReader(bytes.NewReader(out.buffer.Bytes()))
		_, err := tr.Next()
		w.check(err)
		if err := json.NewDecoder(tr).Decode(&classic); err != nil || len(classic) != 1 || !slices.Equal(classic[0].RepoTags, []string{"app:1"}) {
			t.Errorf("manifest.json: %+v, %v", classic, err)
		}
		w.check(w.load(&out.buffer, c.load))
		w.hasVariants(c.want)
		remove()
	}
	if err := w.load(w.multiPlatform(false), "ppc64le"); !errdefs.IsNotFound(err) {
		t.Errorf("load of an incomplete variant: %v", err)
	}
	for _, arch := range []string{"s390x", native, "riscv64"} {
		w.check(w.load(w.multiPlatform(false), arch))
	}
	w.hasVariants(native + " s390x riscv64")
}

func TestRemoveVariants(t *testing.T) {
	w := newWorld(t)
	w.check(w.load(w.multiPlatform(false), ""))
	if _, err := w.ImageRemove(t.Context(), "app:1", false, linux(native)...); !errdefs.IsInvalidArgument(err) {
		t.Errorf("without force: %v", err)
	}
	for _, c := range [][2]string{{native, "s390x riscv64"}, {"riscv64", "s390x"}} {
		if gone, err := w.ImageRemove(t.Context(), "app:1", true, linux(c[0])...); err != nil || len(gone) != 1 || gone[0].Deleted == "" {
			t.Fatalf("remove %s: %v, %v", c[0], gone, err)
		}
		w.hasVariants(c[1])
	}
	if gone, err := w.ImageRemove(t.Context(), "app:1", true, linux("s390x")...); err != nil || gone[0].Untagged != "app:1" {
		t.Errorf("remove the last: %v, %v", gone, err)
	}
}

func TestContainerKeepsItsVariant(t *testing.T) {
	for _, only := range []string{"", "riscv64"} {
		w, ctx := newWorld(t), t.Context()
		w.check(w.load(w.multiPlatform(false), ""))
		whole, err := w.Store.Get(ctx, "app:1")
		w.check(err)
		img, _ := whole.For("linux/riscv64")
		state := &container.State{Status: container.StateRunning}
		w.containers.all["c"] = container.InspectResponse{ID: "0123456789abc", Image: img.ID.String(), State: state}
		start := func() {
			w.upper("0123456789abc", img.ID.String())
			mounts, err := w.parts.Snapshots.Mounts(w.parts.Context(ctx), "0123456789abc")
			w.check(err)
			_, lowers, err := w.parts.Directories(mounts)
			w.check(err)
			if b, err := os.ReadFile(filepath.Join(lowers[0], "arch")); string(b) != "riscv64" {
				t.Errorf("the container has %q: %v", b, err)
			}
		}
		start()
		if rep, err := w.ImagePrune(ctx, dockerapi.Filters{"dangling": {"false"}}); err != nil || len(rep.ImagesDeleted) > 0 {
			t.Errorf("prune: %v, %v", rep, err)
		}
		w.check(w.ImageTag(ctx, "app:1", "app:2"))
		_, err = w.ImageRemove(ctx, "app:2", false)
		w.check(err)
		if _, err := w.ImageRemove(ctx, "app:1", true, linux(only)...); !errdefs.IsConflict(err) {
			t.Errorf("remove %q under a running container: %v", only, err)
		}
		state.Status = container.StateExited
		_, err = w.ImageRemove(ctx, "app:1", true, linux(only)...)
		w.check(err)
		start()
	}
}

func TestSharedSize(t *testing.T) {
	w := newWorld(t)
	w.importImage("shared:1", nil, "f", "1")
	w.importImage("shared:2", []string{"USER 2"}, "f", "1")
	w.importImage("alone:1", nil, "f", "2")
	for name, share := range map[string]int64{"shared:1": 1, "alone:1": 0} {
		list, err := w.ImageList(t.Context(), false, dockerapi.Filters{"reference": {name}})
		if err != nil || len(list) != 1 || list[0].Size == 0 || list[0].SharedSize != share*list[0].Size {
			t.Errorf("%s: %+v, %v", name, list, err)
		}
	}
}
