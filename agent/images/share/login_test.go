package share_test

import (
	"context"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/agent/images/credential"
	"skein/agent/images/share"
	"skein/manager/api/imagecheck"
)

// responses has a registry's response to each user. All others are refused.
type responses map[string]error

// remote is a registry that notes who asks.
type remote struct {
	dockerapi.Images
	responses
	users []string
}

func (r *remote) see(auth *registry.AuthConfig) error {
	user := "anonymous"
	if auth != nil {
		user = auth.Username
	}
	r.users = append(r.users, user)
	if err, known := r.responses[user]; known {
		return err
	}
	return errdefs.ErrUnauthenticated
}

func (r *remote) Distribution(_ context.Context, _ string, auth *registry.AuthConfig) (registry.DistributionInspect, error) {
	return registry.DistributionInspect{}, r.see(auth)
}

func (r *remote) ImagePull(_ context.Context, _ string, auth *registry.AuthConfig, _ string, _ func(jsonstream.Message)) error {
	return r.see(auth)
}

func TestCredential(t *testing.T) {
	me, cluster := &registry.AuthConfig{Username: "me"}, &registry.AuthConfig{Username: "cluster"}
	for _, c := range []struct {
		name       string
		own, login *registry.AuthConfig
		responses  responses
		asked      string
		cause      imagecheck.Cause
	}{
		{"own first", me, cluster, responses{"me": nil}, "me", ""},
		{"the cluster's before none", nil, cluster, responses{"cluster": nil, "anonymous": nil}, "cluster", ""},
		{"own has expired", me, cluster, responses{"cluster": nil}, "me cluster", ""},
		{"public, both have expired", me, cluster, responses{"anonymous": nil}, "me cluster anonymous", ""},
		{"private, expired", nil, cluster, nil, "cluster anonymous", imagecheck.CredentialRefused},
		{"hidden, expired", me, nil, responses{"anonymous": errdefs.ErrNotFound}, "me anonymous", imagecheck.CredentialRefused},
		{"expired, then limited", me, nil, responses{"anonymous": errdefs.ErrUnavailable}, "me anonymous", imagecheck.Unavailable},
		{"outage", me, cluster, responses{"me": errdefs.ErrUnavailable}, "me", imagecheck.Unavailable},
		{"no credential", nil, nil, nil, "anonymous", imagecheck.AccessDenied},
		{"only an address", &registry.AuthConfig{ServerAddress: "r.example"}, nil, nil, "anonymous", imagecheck.AccessDenied},
	} {
		t.Run(c.name, func(t *testing.T) {
			credential.Forget("r.example")
			r := &remote{responses: c.responses}
			login := share.Login{Images: r, Credential: func(context.Context, string) (*registry.AuthConfig, error) { return c.login, nil }}

			var cause imagecheck.Cause
			if _, err := login.Distribution(t.Context(), "r.example/web", c.own); err != nil {
				cause = imagecheck.CauseOf(err)
			}
			if cause != c.cause || strings.Join(r.users, " ") != c.asked {
				t.Errorf("asked as %q with the result %q, want %q and %q", r.users, cause, c.asked, c.cause)
			}

			r.users = nil
			_ = login.ImagePull(t.Context(), "r.example/web", c.own, "", nil)
			if strings.Contains(strings.Join(r.users, " "), "cluster") {
				t.Error("docker pull has used the cluster's login")
			}
		})
	}
}

func TestUnreachableManagersAreNoRefusal(t *testing.T) {
	unreachable := func(context.Context, string) (*registry.AuthConfig, error) { return nil, errdefs.ErrUnavailable }
	login := share.Login{Images: &remote{}, Credential: unreachable}

	_, err := login.Distribution(t.Context(), "r.example/web", nil)
	if !errdefs.IsUnavailable(err) || imagecheck.CauseOf(err) != imagecheck.Unavailable {
		t.Errorf("got %v, want the managers' error", err)
	}
}
