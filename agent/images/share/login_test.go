package share_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/agent/api/skeinapi"
	"skein/agent/images/share"
)

// remote is a registry that knows one user, and notes who asks.
type remote struct {
	dockerapi.Images
	skeinapi.ClusterImages
	wants string
	users []string
}

func (r *remote) see(auth *registry.AuthConfig) error {
	user := ""
	if auth != nil {
		user = auth.Username
	}
	if r.users = append(r.users, user); user != r.wants {
		return errdefs.ErrUnauthenticated
	}
	return nil
}

func (r *remote) Distribution(_ context.Context, _ string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	return registry.DistributionInspect{}, r.see(auth)
}

func (r *remote) ClusterImagePull(_ context.Context, _ string, _ []string, auth *registry.AuthConfig, _ func(jsonstream.Message)) error {
	return r.see(auth)
}

func TestCredential(t *testing.T) {
	me, cluster := &registry.AuthConfig{Username: "me"}, &registry.AuthConfig{Username: "cluster"}
	for _, c := range []struct {
		name           string
		wants          string
		mine, ours     *registry.AuthConfig
		asked, fetched []string
		ok             bool
	}{
		{"public", "", nil, cluster, []string{""}, []string{"cluster"}, true},
		{"mine", "me", me, cluster, []string{"me"}, []string{"me"}, true},
		{"the cluster's", "cluster", nil, cluster, []string{"", "cluster"}, []string{"cluster"}, true},
		{"the cluster's after mine", "cluster", me, cluster, []string{"me", "cluster"}, []string{"me"}, true},
		{"nobody's", "cluster", nil, nil, []string{""}, []string{""}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			have := func(context.Context, string) (*registry.AuthConfig, error) { return c.ours, nil }
			r := &remote{wants: c.wants}
			_, err := share.Login{Images: r, Credential: have}.Distribution(t.Context(), "r.example/web", c.mine)
			if (err == nil) != c.ok || !slices.Equal(r.users, c.asked) {
				t.Errorf("asked by %q, %v; want %q", r.users, err, c.asked)
			}
			r = &remote{}
			_ = share.FleetLogin{ClusterImages: r, Credential: have}.ClusterImagePull(t.Context(), "r.example/web", nil, c.mine, nil)
			if !slices.Equal(r.users, c.fetched) {
				t.Errorf("fetched by %q, want %q", r.users, c.fetched)
			}
		})
	}
	broken := func(context.Context, string) (*registry.AuthConfig, error) { return nil, errors.New("no manager") }
	if err := (share.FleetLogin{ClusterImages: &remote{}, Credential: broken}).ClusterImagePull(t.Context(), "r.example/web", nil, nil, nil); err == nil {
		t.Error("pulled although the managers do not answer")
	}
}
