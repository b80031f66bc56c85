package share_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/agent/api/dockerapi"
	"skein/agent/images/share"
)

const digest = "sha256:1111111111111111111111111111111111111111111111111111111111111111"

// images knows what some registries answer, and notes what it is asked.
type images struct {
	dockerapi.Images
	says map[string]error // by host, for questions and pulls
	did  []string
}

func (i *images) answer(verb, ref string) error {
	i.did = append(i.did, verb+" "+ref)
	host, _, _ := strings.Cut(ref, "/")
	return i.says[host]
}

func (i *images) Distribution(_ context.Context, ref string, _ *registry.AuthConfig) (registry.DistributionInspect, error) {
	return registry.DistributionInspect{Descriptor: ocispec.Descriptor{Digest: digest}}, i.answer("ask", ref)
}

func (i *images) ImagePull(_ context.Context, ref string, _ *registry.AuthConfig, _ string, _ func(jsonstream.Message)) error {
	return i.answer("pull", ref)
}

func (i *images) ImageTag(_ context.Context, ref, newRef string) error {
	i.did = append(i.did, "tag "+ref+" "+newRef)
	return nil
}

func (i *images) ImageRemove(_ context.Context, ref string, _ bool, _ ...ocispec.Platform) ([]image.DeleteResponse, error) {
	i.did = append(i.did, "rm "+ref)
	return nil, nil
}

func TestImagePull(t *testing.T) {
	login := &registry.AuthConfig{Username: "u", Password: "token"}
	down, gone, refused := errdefs.ErrUnavailable, errdefs.ErrNotFound, errdefs.ErrUnauthenticated
	for _, c := range []struct {
		name, ref string
		managers  []string
		auth      *registry.AuthConfig
		says      map[string]error
		did       []string
		err       error
		text      string
	}{
		{"other registry", "r.example/app:v1", []string{"m1:1"}, login, nil, []string{"pull r.example/app:v1"}, nil, ""},
		{"on a manager", "localhost:1/app:v1", nil, login, nil, []string{"pull localhost:1/app:v1"}, nil, ""},
		{"login", "localhost:1/app:v1", []string{"m1:1"}, login, nil, []string{"ask m1:1/app:v1", "pull m1:1/app@" + digest, "tag m1:1/app@" + digest + " localhost:1/app:v1", "rm m1:1/app@" + digest}, nil, ""},
		{"a manager is down", "localhost:1/app:v1", []string{"m1:1", "m2:1"}, login, map[string]error{"m1:1": down},
			[]string{"ask m1:1/app:v1", "ask m2:1/app:v1", "pull m2:1/app@" + digest, "tag m2:1/app@" + digest + " localhost:1/app:v1", "rm m2:1/app@" + digest}, nil, ""},
		{"all are down", "localhost:1/app:v1", []string{"m1:1"}, login, map[string]error{"m1:1": down}, []string{"ask m1:1/app:v1", "pull localhost:1/app:v1"}, nil, ""},
		{"pushed here alone", "localhost:1/app:v1", []string{"m1:1", "m2:1"}, login, map[string]error{"m1:1": gone}, []string{"ask m1:1/app:v1", "pull localhost:1/app:v1"}, nil, ""},
		{"wrong token", "localhost:1/app:v1", []string{"m1:1"}, login, map[string]error{"m1:1": refused}, []string{"ask m1:1/app:v1"}, refused, ""},
		{"no login, pushed here", "localhost:1/app:v1", []string{"m1:1"}, nil, nil, []string{"pull localhost:1/app:v1"}, nil, ""},
		{"no login", "localhost:1/app:v1", []string{"m1:1"}, nil, map[string]error{"localhost:1": gone}, []string{"pull localhost:1/app:v1"}, gone, "skein registry token create"},
	} {
		t.Run(c.name, func(t *testing.T) {
			back := &images{says: c.says}
			i := share.WorkerPull{Images: back, Host: "localhost:1", Managers: func() []string { return c.managers }}
			err := i.ImagePull(t.Context(), c.ref, c.auth, "", nil)
			if !errors.Is(err, c.err) || err != nil && !strings.Contains(err.Error(), c.text) || !slices.Equal(back.did, c.did) {
				t.Errorf("got %v after %q, want %v after %q", err, back.did, c.err, c.did)
			}
		})
	}
}
