package images

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/runtime/image"
)

// The disk has 1,000 bytes. Each of five old versions takes 5 % of it, and an ended task holds the oldest.
func TestMakeRoom(t *testing.T) {
	const all = "app:1 app:2 app:3 app:4 app:5"

	for _, test := range []struct {
		name           string
		percent        int
		used           float64
		bytes, missing int64
		noLeader       bool
		want           string
		wantEnough     bool
	}{
		{name: "below the mark", percent: 85, used: 84, want: all, wantEnough: true},
		{name: "above it", percent: 85, used: 86, want: "app:4 app:5", wantEnough: true},
		{name: "an upload would pass it", percent: 85, used: 79, bytes: 70, want: "app:4 app:5", wantEnough: true},
		{name: "a large reserve leaves no room below it", percent: 85, used: 50, bytes: 100, missing: 70, want: "app:3 app:4 app:5", wantEnough: true},
		{name: "all versions are not enough", percent: 85, used: 99, bytes: 50},
		{name: "an upload cannot fit anyway", percent: 85, used: 80, bytes: 1 << 30, missing: 1 << 30, want: all},
		{name: "without a leader", percent: 85, used: 99, noLeader: true, want: all},
		{name: "turned off", used: 99, want: all},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			l := w.join()
			var versions []image.Image
			for i := range 5 {
				name := fmt.Sprint("app:", i+1)
				versions = append(versions, w.made(name, name))
				l.reply.Old = append(l.reply.Old, &api.OldImage{Digest: versions[i].Target.Digest.String(), Names: []string{wholeName(name)}, Named: true})
			}
			w.upper("ended", versions[0].ID.String())
			if test.noLeader {
				l.fails = errdefs.ErrUnavailable
			}

			usage := func() (float64, error) {
				left, err := w.Store.List(t.Context())
				return test.used - 5*float64(len(versions)-len(left)), err
			}
			k := Keeper{
				Cleanup:   &Cleanup{Images: w.Backend, Percent: test.percent, Usage: usage, Logger: slog.New(slog.DiscardHandler)},
				Capacity:  func() uint64 { return 1000 },
				TrimCache: func(context.Context) error { return nil },
				ReleaseImage: func(ctx context.Context, id digest.Digest) error {
					if id != versions[0].ID {
						return nil
					}
					return w.Store.RemoveSnapshot(ctx, "ended")
				},
			}

			if isEnough := k.MakeRoom(t.Context(), test.bytes, test.missing); isEnough != test.wantEnough {
				t.Errorf("enough: %v, want %v", isEnough, test.wantEnough)
			}
			w.left("afterwards", test.want)
		})
	}
}
