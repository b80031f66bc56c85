package tasks

import (
	"context"
	"errors"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/moby/moby/api/types/swarm"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/images/credential"
	"skein/agent/task"
	"skein/manager/api"
	"skein/runtime/image"
)

// guarded is a registry that lets one user in; it notes who came.
type guarded struct {
	image.Store
	user string
	came []string
}

func (g *guarded) Pull(_ context.Context, _ string, o image.PullOptions) (image.Image, error) {
	user := ""
	if o.Auth != nil {
		user = o.Auth.Username
	}
	if g.came = append(g.came, user); user != g.user {
		return image.Image{}, cerrdefs.ErrPermissionDenied
	}
	return image.Image{}, nil
}

func TestPull(t *testing.T) {
	named := func(user string) *image.Auth { return &image.Auth{Username: user} }
	for _, c := range []struct {
		name         string
		own, cluster *image.Auth
		askErr       error
		lets         string // whom the registry lets in
		came         string
		ok, again    bool // the pull; another try may help
	}{
		{"the service's own", named("own"), named("cluster"), nil, "own", "own", true, false},
		{"the cluster's", nil, named("cluster"), nil, "cluster", "cluster", true, false},
		{"an old one of the service", named("own"), named("cluster"), nil, "cluster", "own,cluster", true, false},
		{"an old one, and no other", named("own"), nil, nil, "cluster", "own,", false, false},
		{"old ones, for a public image", named("own"), named("cluster"), nil, "", "own,cluster,", true, false},
		{"for anybody, without managers", nil, nil, cerrdefs.ErrUnavailable, "", "", true, false},
		{"for some, without managers", nil, nil, cerrdefs.ErrUnavailable, "cluster", "", false, true},
	} {
		credential.Forget("r.example")
		g := &guarded{user: c.lets}
		_, err := pull(t.Context(), g, "r.example/app", image.PullOptions{Auth: c.own}, func(context.Context, string) (*image.Auth, error) { return c.cluster, c.askErr })
		if (err == nil) != c.ok || cerrdefs.IsUnavailable(err) != c.again || strings.Join(g.came, ",") != c.came {
			t.Errorf("%s: got %v after asking as %q; want success %t, asking as %q", c.name, err, g.came, c.ok, c.came)
		}
	}
}

// refusing has no image, and pulls none.
type refusing struct {
	image.Store
	err error
}

func (refusing) Get(context.Context, string) (image.Image, error) {
	return image.Image{}, cerrdefs.ErrNotFound
}

func (r refusing) Pull(context.Context, string, image.PullOptions) (image.Image, error) {
	return image.Image{}, r.err
}

func TestBusyCloudRejectsNoTask(t *testing.T) {
	denied := errors.Join(cerrdefs.ErrNotFound, cerrdefs.ErrUnauthenticated) // as the store has it
	for _, c := range []struct {
		own             string
		pullErr, askErr error
		fatal           bool
	}{
		{"", denied, cerrdefs.ErrUnavailable, false},
		{"", cerrdefs.ErrNotFound, cerrdefs.ErrUnavailable, false},
		{`{"username":"old"}`, denied, cerrdefs.ErrUnavailable, false},
		{`{"username":"old"}`, denied, context.DeadlineExceeded, false},
		{"", denied, cerrdefs.ErrInvalidArgument, true},
		{"", cerrdefs.ErrNotFound, nil, true},
	} {
		ctl := &controller{Config: Config{Images: refusing{err: c.pullErr}, Auth: func(context.Context, string) (*image.Auth, error) { return nil, c.askErr }},
			a: &api.Assignment{RegistryAuth: []byte(c.own)}}
		ctl.spec.ContainerSpec = &swarm.ContainerSpec{Image: "web"}
		_, err := ctl.fetch(t.Context(), "web")
		if _, fatal := errors.AsType[task.Fatal](err); err == nil || fatal != c.fatal {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// oneImage has one image under every name, and pulls another.
type oneImage struct {
	image.Store
	img image.Image
}

func (s oneImage) Get(context.Context, string) (image.Image, error) { return s.img, nil }

func (oneImage) Pull(context.Context, string, image.PullOptions) (image.Image, error) {
	return image.Image{ID: "pulled"}, nil
}

func TestTaskGetsTheNodesVariant(t *testing.T) {
	foreign := ocispec.Descriptor{Digest: "f", Platform: &ocispec.Platform{OS: "linux", Architecture: "s390x"}}
	native := ocispec.Descriptor{Digest: "n", Platform: new(platforms.DefaultSpec())}
	for want, variants := range map[string][]image.Variant{
		"kept":    {{Manifest: foreign}, {Manifest: native, Local: &image.Image{ID: "kept"}}},
		"pulled":  {{Manifest: foreign}, {Manifest: native}},
		"foreign": nil, // there is no other, and the node may emulate it
	} {
		c := &controller{Config: Config{Images: oneImage{img: image.Image{ID: "foreign", Manifest: foreign, Variants: variants}}}, a: &api.Assignment{}}
		if img, err := c.fetch(t.Context(), "web"); err != nil || img.ID.String() != want {
			t.Errorf("image %s, %v; want %s", img.ID, err, want)
		}
	}
}
