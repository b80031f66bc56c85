package registry_test

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image/registry"
	"skein/runtime/image/registry/registrytest"
)

func TestMemory(t *testing.T) {
	registrytest.Run(t, func(*testing.T) registry.Storage { return nil })
}

// TestPusher pushes as a real client does.
func TestPusher(t *testing.T) {
	c := registrytest.New(t, registry.Config{})
	ctx := context.Background()
	p, err := docker.NewResolver(docker.ResolverOptions{Hosts: docker.ConfigureDefaultRegistries(docker.WithPlainHTTP(docker.MatchAllHosts))}).Pusher(ctx, strings.TrimPrefix(c.URL, "http://")+"/web:v1")
	if err != nil {
		t.Fatal(err)
	}
	cfg := []byte(`{"os":"linux"}`)
	m := ocispec.Manifest{MediaType: ocispec.MediaTypeImageManifest, Config: ocispec.Descriptor{MediaType: ocispec.MediaTypeImageConfig, Digest: digest.FromBytes(cfg), Size: int64(len(cfg))}}
	m.SchemaVersion = 2
	b, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		d    ocispec.Descriptor
		data []byte
	}{{m.Config, cfg}, {ocispec.Descriptor{MediaType: m.MediaType, Digest: digest.FromBytes(b), Size: int64(len(b))}, b}} {
		w, err := p.Push(ctx, x.d)
		if err != nil {
			t.Fatal(err)
		}
		if err := content.Copy(ctx, w, bytes.NewReader(x.data), x.d.Size, x.d.Digest); err != nil {
			t.Fatal(err)
		}
	}
	c.Do("GET", "/v2/web/manifests/v1", nil).Want(200, "")
}

func TestPut(t *testing.T) {
	r, err := registry.New(registry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	for _, ref := range []string{"UPPER", "a:b:c", "../x", ""} {
		if _, err := r.Put(ref, ocispec.MediaTypeImageManifest, []byte("{}")); err == nil {
			t.Errorf("Put(%q): no error", ref)
		}
	}
	if _, err := r.Put("a/b", ocispec.MediaTypeImageManifest, []byte("{}")); err != nil {
		t.Error(err)
	}
}

func TestUploadsAreBounded(t *testing.T) {
	c := registrytest.New(t, registry.Config{})
	const most = 256
	for range most {
		c.Do("POST", "/v2/a/blobs/uploads/", nil).Want(202, "")
	}
	c.Do("POST", "/v2/a/blobs/uploads/", nil).Want(429, "TOOMANYREQUESTS")
}

func TestChanged(t *testing.T) {
	var got []string
	c := registrytest.New(t, registry.Config{Changed: func(_ context.Context, n registry.Name) {
		got = append(got, n.Repository+":"+n.Tag+"="+n.Target.Digest.String())
	}})
	d, b := c.Image("web", "v1", "layer", nil)
	c.Do("PUT", "/v2/web/manifests/"+d.Digest.String(), b).Want(201, "") // names nothing new
	c.Do("PUT", "/v2/web/manifests/v2", b).Want(201, "")
	c.Do("DELETE", "/v2/web/manifests/"+d.Digest.String(), nil).Want(202, "")
	want := "web:v1=" + d.Digest.String() + " web:v2=" + d.Digest.String() + " web:v1= web:v2="
	if strings.Join(got, " ") != want {
		t.Errorf("got %v\nwant %s", got, want)
	}
}

// What has no tag goes, with what hangs on it. Tagged images stay with their platforms and signatures, and so does what came just now.
func TestPrune(t *testing.T) {
	reg, err := registry.New(registry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	put := func(ref string, m any) ocispec.Descriptor {
		t.Helper()
		b, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		mediaType := ocispec.MediaTypeImageManifest
		if _, ok := m.(ocispec.Index); ok {
			mediaType = ocispec.MediaTypeImageIndex
		}
		d, err := reg.Put("web:"+ref, mediaType, b, []byte("{}"))
		if err != nil {
			t.Fatal(err)
		}
		return ocispec.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(b))}
	}
	// each version is an index of one platform, with a signature; all that they have is tagged "x" last
	version := func(name string) (out []ocispec.Descriptor) {
		config := ocispec.Descriptor{MediaType: ocispec.MediaTypeImageConfig, Digest: digest.FromString("{}"), Size: 2}
		platform := put("x", ocispec.Manifest{Config: config, Annotations: map[string]string{"version": name}})
		signature := put("x", ocispec.Manifest{Config: config, Subject: &platform})
		return []ocispec.Descriptor{platform, signature, put("latest", ocispec.Index{Manifests: []ocispec.Descriptor{platform}})}
	}
	old, current := version("old"), version("current")
	put("x", ocispec.Manifest{Config: ocispec.Descriptor{MediaType: "x/y", Digest: digest.FromString("{}"), Size: 2}})
	if gone, err := reg.Prune(t.Context(), time.Now().Add(-time.Hour)); err != nil || len(gone) != 0 {
		t.Errorf("what came just now: %v, %v", gone, err)
	}
	gone, err := reg.Prune(t.Context(), time.Now())
	if err != nil || len(gone) != len(old) {
		t.Errorf("deleted %v, %v; want %v", gone, err, old)
	}
	for status, list := range map[int][]ocispec.Descriptor{http.StatusNotFound: old, http.StatusOK: current} {
		for _, d := range list {
			w := httptest.NewRecorder()
			reg.ServeHTTP(w, httptest.NewRequest(http.MethodHead, "/v2/web/manifests/"+d.Digest.String(), nil))
			if w.Code != status {
				t.Errorf("%s: status %d, want %d", d.Digest, w.Code, status)
			}
		}
	}
}
