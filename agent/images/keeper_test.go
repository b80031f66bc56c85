package images

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/runtime/image"
)

// leader gives one answer.
type leader struct {
	api.ImagesClient
	reply          api.SyncImagesReply
	connect, fails error
}

func (l *leader) Images(context.Context) (string, api.ImagesClient, error) { return "me", l, l.connect }

func (l *leader) SyncImages(context.Context, *api.SyncImagesRequest, ...grpc.CallOption) (*api.SyncImagesReply, error) {
	if l.fails != nil {
		return nil, l.fails
	}
	return &l.reply, nil
}

func (w *world) join() *leader {
	l := &leader{}
	w.Cluster, w.Outside = l, func(string) bool { return true }
	return l
}

// made imports an image and returns it.
func (w *world) made(name, content string) image.Image {
	w.t.Helper()
	img, err := w.Store.Get(w.t.Context(), w.importImage(name, nil, "f", content))
	if err != nil {
		w.t.Fatal(err)
	}
	return img
}

func (w *world) left(when, want string) {
	w.t.Helper()
	got, err := w.names(nil)
	if err != nil || !sameWords(got, want) {
		w.t.Errorf("%s: left %q %v, want %q", when, got, err, want)
	}
}

func TestPruneAndRemoveSpareWhatIsNeeded(t *testing.T) {
	w := newWorld(t)
	l := w.join()
	for _, img := range []image.Image{w.made("app:1", "rollback"), w.made("app:1", "current"), w.made("job:1", "job")} {
		l.reply.Needed = append(l.reply.Needed, &api.NeededImage{Digest: img.Target.Digest.String(), By: "service web"})
	}
	w.made("other:1", "other")
	prune := func(when, want string) {
		t.Helper()
		if _, err := w.ImagePrune(t.Context(), dockerapi.Filters{"dangling": {"false"}}); err != nil {
			t.Fatal(err)
		}
		w.left(when, want)
	}
	l.connect = errdefs.ErrUnavailable
	prune("locked", "<none> app:1 job:1 other:1")
	l.connect, l.fails = nil, errdefs.ErrNotImplemented
	prune("with an older leader", "<none> app:1 job:1 other:1")
	l.fails = nil
	prune("with a leader", "<none> app:1 job:1")

	_, err := w.ImageRemove(t.Context(), "app:1", false)
	if !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "service web") {
		t.Errorf("rmi of the last copy: %v", err)
	}
	if err := w.ImageTag(t.Context(), "app:1", "app:2"); err != nil {
		t.Fatal(err)
	}
	l.reply.Needed[2].Elsewhere = true
	for _, c := range []struct {
		name  string
		force bool
	}{{"app:2", false}, {"app:1", true}, {"job:1", false}} {
		if _, err := w.ImageRemove(t.Context(), c.name, c.force); err != nil {
			t.Errorf("rmi %+v: %v", c, err)
		}
	}
	w.left("after rmi", "<none>")
	l.connect = api.ErrNoCluster
	prune("in no cluster", "")
}

func TestOldImagesAreRemoved(t *testing.T) {
	w := newWorld(t)
	l := w.join()
	w.made("", "never known")
	old := func(name, content string) image.Image {
		img := w.made(name, content)
		l.reply.Old = append(l.reply.Old, &api.OldImage{Digest: img.Target.Digest.String(), Names: []string{wholeName(name)}})
		return img
	}
	old("app:latest", "first")
	old("app:latest", "second")
	if err := w.ImageTag(t.Context(), "app:latest", "mine:1"); err != nil { // while no leader answered
		t.Fatal(err)
	}
	w.made("app:latest", "third")
	old("app:a1", "tagged")
	base := old("app:a2", "base of a build")
	w.upper("container", old("app:a3", "of a container").ID.String())

	used, trims := 50.0, 0
	k := Keeper{TrimCache: func(context.Context) error { trims++; return nil }, Cleanup: &Cleanup{
		Images: w.Backend, Logger: slog.New(slog.DiscardHandler), Usage: func() (float64, error) { return used, nil },
		Spared: func(_ context.Context, img image.Image) bool { return img.ID == base.ID },
	}}
	pass := func(when, want string) {
		t.Helper()
		_, err := k.pass(t.Context(), false, time.Now())
		if (err != nil) != (l.fails != nil) {
			t.Errorf("%s: %v", when, err)
		}
		w.left(when, want+" <none> mine:1 app:latest app:a2 app:a3")
	}
	pass("turned off", "<none> app:a1")
	k.Percent, l.fails = 85, errdefs.ErrUnavailable
	pass("without a leader", "<none> app:a1")
	l.fails = nil
	pass("with space", "app:a1")
	used = 90
	pass("with a full disk", "")
	if trims != 3 || !slices.Contains(w.events, "image delete") { // after each removal, and before the one for space
		t.Errorf("the cache was trimmed %d times, want 3; events %q", trims, w.events)
	}

	listed := w.made("again:1", "built again")
	if err := w.ImageTag(t.Context(), "again:1", "again:2"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := image.RemoveUnchanged(t.Context(), w.Store, listed); !errdefs.IsConflict(err) {
		t.Errorf("removing an image that got a name since it was listed: %v", err)
	}
}
