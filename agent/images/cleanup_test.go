package images

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image"
	"skein/runtime/image/push"
	"skein/runtime/image/registry"
)

// TestCleanup fills a disk with images of every origin and looks at what a clean-up leaves.
func TestCleanup(t *testing.T) {
	w := newWorld(t)
	reg, err := registry.New(registry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	var gone string // a manifest that the registry has no more
	srv := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if gone != "" && strings.HasSuffix(r.URL.Path, gone) {
			http.NotFound(rw, r)
			return
		}
		reg.ServeHTTP(rw, r)
	}))
	defer srv.Close()
	host := strings.TrimPrefix(srv.URL, "http://")
	pull := func(ref string) string {
		t.Helper()
		a, err := image.FromBinary("/app", []byte(ref), ocispec.Platform{OS: "linux", Architecture: "amd64"}, ocispec.ImageConfig{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := reg.Put(ref, a.MediaType, a.Manifest, a.Blobs()...); err != nil {
			t.Fatal(err)
		}
		img, err := w.Store.Pull(t.Context(), host+"/"+ref, image.PullOptions{Platform: "linux/amd64"})
		if err != nil {
			t.Fatal(err)
		}
		return img.ID.String()
	}
	for _, ref := range []string{"web:v1", "web:v2", "web:v3", "web:v4", "tool:gone", "tool:renamed", "tool:old", "tool:new"} {
		id := pull(ref)
		if ref == "web:v4" {
			w.containers.all["c"] = container.InspectResponse{ID: "c", Image: id, State: &container.State{Status: container.StateRunning}}
		}
	}
	w.importImage("mine:1", nil, "f", "x") // nobody else has it
	w.importImage(host+"/made:1", nil, "f", "made here")
	if _, err := push.Push(t.Context(), w.Store, host+"/made:1", push.Options{}); err != nil {
		t.Fatal(err)
	}
	w.importImage(host+"/made:2", nil, "f", "not pushed yet")
	if err := w.ImageTag(t.Context(), host+"/tool:renamed", "my-tool:1"); err != nil {
		t.Fatal(err)
	}
	img, err := w.Store.Get(t.Context(), host+"/tool:gone")
	if err != nil {
		t.Fatal(err)
	}
	gone = img.Target.Digest.String()

	var log bytes.Buffer
	used := 80.0
	c := &Cleanup{Images: w.Backend, Percent: 85, Outside: func(h string) bool { return h == host }, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Usage: func() (float64, error) { return used, nil }}
	check := func(when, want string, now time.Time, enough bool) {
		t.Helper()
		got, err := c.clean(t.Context(), now)
		if err != nil || got != enough {
			t.Errorf("%s: enough %v %v, want %v", when, got, err, enough)
		}
		names, err := w.names(nil)
		if names = strings.ReplaceAll(names, host+"/", ""); err != nil || !sameWords(names, want) {
			t.Errorf("%s: left %q %v, want %q", when, names, err, want)
		}
	}
	all := "web:v1 web:v2 web:v3 web:v4 tool:gone tool:renamed my-tool:1 tool:old tool:new made:1 made:2 mine:1"
	later := time.Now().Add(2 * cleanupMinAge)
	check("with space", all, later, true)
	used = 90
	check("with images that just came", all, time.Now(), false)
	c.Outside = func(string) bool { return false }
	check("with registries of the cluster alone", all, later, false)
	c.Outside = func(h string) bool { return h == host }
	first := true
	c.Usage = func() (float64, error) { // one image is enough
		if len(w.events) > 0 && strings.Contains(strings.Join(w.events, " "), "delete") && first {
			first, used = false, 70
		}
		return used, nil
	}
	check("until there is space", strings.Replace(all, "web:v1 ", "", 1), later, true)
	used = 95
	check("all that can go", "web:v2 web:v3 web:v4 tool:gone tool:renamed my-tool:1 made:2 mine:1", later, false)
	for _, want := range []string{"web:v1", "tool:old", "still at", "clean-up can free no more"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
	if !strings.Contains(strings.Join(w.events, ","), "image prune") {
		t.Errorf("events %q lack a prune", w.events)
	}
}

func sameWords(a, b string) bool {
	x, y := strings.Fields(a), strings.Fields(b)
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}
