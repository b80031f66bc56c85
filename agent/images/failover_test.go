package images

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/image"
	"skein/runtime/image/registry"
)

func TestRoomForFailoverCopies(t *testing.T) {
	for _, c := range []struct {
		name    string
		cleanup int
		used    float64
		want    int64
	}{
		{"half full", 85, 50, 250},
		{"just below the mark at which copies go", 85, 84, 0},
		{"an earlier clean-up", 60, 40, 100},
		{"no clean-up", 0, 50, 250},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := Keeper{Cleanup: &Cleanup{Percent: c.cleanup}, Capacity: func() uint64 { return 1000 }}
			if got := k.room(c.used); got != c.want {
				t.Errorf("room for %d bytes, want %d", got, c.want)
			}
		})
	}
}

func TestFailoverCopyNeverAsksTheRegistry(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the registry was asked for %s", r.URL) }))
	defer server.Close()

	k := Keeper{Cleanup: &Cleanup{Images: newWorld(t).Backend, Logger: slog.New(slog.DiscardHandler)}}
	k.fetch(t.Context(), &api.ImageCopy{Repository: server.Listener.Addr().String() + "/web", Digest: digest.FromString("web").String(), ForFailover: true})
}

func TestFailoverCopiesAreRemoved(t *testing.T) {
	for _, c := range []struct {
		name                        string
		used                        float64
		after                       time.Duration
		surplus, tagged, ran, stays bool
	}{
		{name: "a service runs it", used: 84, after: time.Hour, stays: true},
		{name: "the disk fills up", used: 85},
		{name: "just replaced", surplus: true, after: time.Minute, stays: true},
		{name: "long replaced", surplus: true, after: surplusFor},
		{name: "tagged by a user", surplus: true, after: surplusFor, tagged: true, stays: true},
		{name: "once used by a task", surplus: true, after: surplusFor, ran: true, stays: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			check := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			w := newWorld(t)
			reg, err := registry.New(registry.Config{})
			check(nil, err)
			server := httptest.NewServer(reg)
			defer server.Close()

			built, err := image.FromBinary("/app", []byte("web"), ocispec.Platform{OS: "linux", Architecture: "amd64"}, ocispec.ImageConfig{})
			check(nil, err)
			pinned, err := reg.Put("web:1", built.MediaType, built.Manifest, built.Blobs()...)
			check(nil, err)
			name := server.Listener.Addr().String() + "/web@" + pinned.String()
			img, err := w.Store.Pull(t.Context(), name, image.PullOptions{Platform: "linux/amd64"})
			check(nil, err)
			check(nil, w.markFailover(t.Context(), name, "1"))

			leader := w.join()
			if c.surplus {
				leader.reply.Surplus = []string{pinned.String()}
			}
			if c.tagged {
				check(nil, w.ImageTag(t.Context(), name, "mine:1"))
			}
			if c.ran {
				w.containers.all["task"] = container.InspectResponse{ID: "task", Image: img.ID.String(), State: &container.State{Status: container.StateRunning}}
			}

			k := Keeper{Cleanup: &Cleanup{Images: w.Backend, Logger: w.Logger, Usage: func() (float64, error) { return c.used, nil }}}
			now := time.Now()
			check(k.pass(t.Context(), false, now))
			clear(w.containers.all)
			check(k.pass(t.Context(), false, now.Add(c.after)))

			if _, err := w.Store.Get(t.Context(), name); (err == nil) != c.stays {
				t.Errorf("looking the copy up: %v; want it to stay: %v", err, c.stays)
			}
		})
	}
}
