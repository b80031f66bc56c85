package images

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
)

// names lists images as "docker images" does, newest first.
func (w *world) names(f dockerapi.Filters) (string, error) {
	list, err := w.ImageList(w.t.Context(), false, f)
	var out []string
	for _, img := range list {
		if len(img.RepoTags) == 0 {
			out = append(out, "<none>")
		}
		out = append(out, img.RepoTags...)
	}
	return strings.Join(out, " "), err
}

func TestList(t *testing.T) {
	w := newWorld(t)
	w.importImage("old:1", []string{"LABEL a=b c=d"}, "f", "old")
	w.importImage("127.0.0.1:5000/team/web:v1", []string{"LABEL a=x"}, "f", "web")
	w.importImage("", nil, "f", "nameless")
	if err := w.ImageTag(t.Context(), "old:1", "docker.io/library/older:2"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ filters, want string }{
		{"", "<none> 127.0.0.1:5000/team/web:v1 old:1 older:2"},
		{"reference=old", "old:1"},
		{"reference=docker.io/library/old", "old:1"},
		{"reference=old*", "old:1 older:2"},
		{"reference=old:2", ""},
		{"reference=*/team/web", "127.0.0.1:5000/team/web:v1"},
		{"reference=old reference=127.0.0.1:5000/team/web", "127.0.0.1:5000/team/web:v1 old:1"},
		{"reference=[", "invalid filter 'reference=['"},
		{"label=a", "127.0.0.1:5000/team/web:v1 old:1 older:2"},
		{"label=a=b label=c", "old:1 older:2"},
		{"dangling=true", "<none>"},
		{"dangling=0", "127.0.0.1:5000/team/web:v1 old:1 older:2"},
		{"dangling=x", "invalid filter 'dangling=x'"},
		{"since=old:1", "<none> 127.0.0.1:5000/team/web:v1"},
		{"before=127.0.0.1:5000/team/web:v1", "old:1 older:2"},
		{"before=nobody", "No such image: nobody"},
		{"until=1h", ""},
		{"until=2200-01-01", "<none> 127.0.0.1:5000/team/web:v1 old:1 older:2"},
		{"until=soon", "invalid value for"},
	} {
		f := dockerapi.Filters{}
		for kv := range strings.FieldsSeq(c.filters) {
			k, v, _ := strings.Cut(kv, "=")
			f[k] = append(f[k], v)
		}
		got, err := w.names(f)
		if err != nil {
			got = err.Error()
		}
		if got != c.want && (err == nil || !strings.HasPrefix(got, c.want)) {
			t.Errorf("%s: %q, want %q", c.filters, got, c.want)
		}
	}
}

func TestDescribe(t *testing.T) {
	w := newWorld(t)
	w.importImage("app:1", nil, "f", strings.Repeat("x", 9000))
	h, err := w.ImageHistory(t.Context(), "app:1")
	if err != nil || len(h) != 1 || h[0].Size < 9000 || h[0].Comment != "Imported from -" || h[0].Tags[0] != "app:1" {
		t.Errorf("history %+v %v, want one layer of 9000 bytes", h, err)
	}
	i, err := w.ImageInspect(t.Context(), "app:1")
	if err != nil || i.GraphDriver == nil || i.GraphDriver.Name != "overlayfs" || i.Metadata.LastTagTime.IsZero() || i.Comment != "Imported from -" {
		t.Errorf("inspect %+v %v", i, err)
	}
	if _, err := w.ImageHistory(t.Context(), "nobody"); !errdefs.IsNotFound(err) {
		t.Errorf("history of no image: %v", err)
	}
}

func TestRemove(t *testing.T) {
	w := newWorld(t)
	id := w.importImage("app:1", nil, "f", "x")
	for _, name := range []string{"app:2", "other:1"} {
		if err := w.ImageTag(t.Context(), "app:1", name); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.ImageTag(t.Context(), "app:1", "sha256:x"); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a tag that reads as an ID: %v", err)
	}
	img, err := w.Store.Get(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	step := func(ref, want, left string) {
		t.Helper()
		var out []string
		gone, err := w.ImageRemove(t.Context(), ref, false)
		for _, g := range gone {
			if g.Untagged != "" {
				out = append(out, g.Untagged)
			} else if g.Deleted == id {
				out = append(out, "deleted")
			}
		}
		got := strings.Join(out, " ")
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("remove %s: %q, want %q", ref, got, want)
		}
		if names, err := w.names(nil); err != nil || names != left {
			t.Errorf("after removing %s: %q %v, want %q", ref, names, err, left)
		}
	}
	step("app@"+img.Target.Digest.String(), "app:1 app:2", "other:1") // the digest stands for the repository's names
	w.containers.all["c"] = container.InspectResponse{ID: strings.Repeat("c", 64), Image: id, State: &container.State{Status: container.StateRunning}}
	step("other:1", "conflict: unable to delete other:1 (cannot be forced) - image is being used by running container cccccccccccc", "other:1")
	clear(w.containers.all)
	step("other:1", "other:1 deleted", "")
}

func TestPrune(t *testing.T) {
	w := newWorld(t)
	used := w.importImage("", nil, "f", "used")
	w.importImage("", []string{"LABEL keep=1"}, "f", "kept by its label")
	w.importImage("", nil, "f", strings.Repeat("x", 9000))
	w.importImage("app:1", nil, "f", "named")
	if err := w.ImageTag(t.Context(), "app:1", "other:1"); err != nil {
		t.Fatal(err)
	}
	w.containers.all["c"] = container.InspectResponse{ID: "c", Image: used, State: &container.State{Status: container.StateExited}}
	for _, c := range []struct {
		f        dockerapi.Filters
		left     string
		min, max uint64
	}{
		{dockerapi.Filters{"until": {"1h"}}, "app:1 other:1 <none> <none> <none>", 0, 0},
		{dockerapi.Filters{"label!": {"keep"}}, "app:1 other:1 <none> <none>", 9000, 30000},
		{dockerapi.Filters{"dangling": {"false"}, "label!": {"keep"}}, "<none> <none>", 1, 30000},
	} {
		rep, err := w.ImagePrune(t.Context(), c.f)
		if err != nil || rep.SpaceReclaimed < c.min || rep.SpaceReclaimed > c.max {
			t.Errorf("prune %v: %d bytes %v, want %d to %d", c.f, rep.SpaceReclaimed, err, c.min, c.max)
		}
		if names, err := w.names(nil); err != nil || names != c.left {
			t.Errorf("after prune %v: %q %v, want %q", c.f, names, err, c.left)
		}
	}
}

func TestListHasTheManifest(t *testing.T) {
	w := newWorld(t)
	w.importImage("web:1", nil, "f", "web")
	list, err := w.ImageList(t.Context(), false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if m := list[0].Manifests[0]; m.ID != list[0].Descriptor.Digest.String() || m.Size.Content <= m.Descriptor.Size || m.ImageData.Platform.OS != "linux" {
		t.Errorf("got %+v", m)
	}
}
