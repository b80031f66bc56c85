package skeinapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// keeper is a manager that notes which credential it is given.
type keeper struct {
	dockerapi.Swarm
	api.ControlClient
	got *api.RegistryRecord
}

func (k *keeper) SwarmInfo(context.Context) swarm.Info {
	return swarm.Info{LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: true}
}
func (k *keeper) Control(context.Context) (api.ControlClient, error) { return k, nil }
func (k *keeper) SetRegistry(_ context.Context, r *api.RegistryRecord, _ ...grpc.CallOption) (*api.Empty, error) {
	k.got = r
	return &api.Empty{}, nil
}

// door is registries that know one password, and notes who tried.
type door struct {
	dockerapi.Registries
	tried string
}

func (d *door) Login(_ context.Context, a registry.AuthConfig) (string, error) {
	d.tried = a.Username
	if a.Password != "good" {
		return "", errkind.Unauthenticated("incorrect username or password")
	}
	return "", nil
}

// A password is kept only if its registry takes it. Keys of clouds are no passwords: the managers try those.
func TestClusterLogin(t *testing.T) {
	const ecr = "123456789012.dkr.ecr.eu-west-1.amazonaws.com"
	for _, c := range []struct {
		name, body, tried string
		status            int
		secret            bool // goes to the managers
	}{
		{"password", `{"Host":"r.example","Username":"u","Password":"good"}`, "u", 204, true},
		{"wrong password", `{"Host":"r.example","Username":"u","Password":"bad"}`, "u", 401, false},
		{"no password", `{"Host":"r.example","Username":"u"}`, "", 400, false},
		{"key of a cloud", `{"Host":"` + ecr + `","Username":"AKIAIOSFODNN7EXAMPLE","Password":"key"}`, "", 204, true},
		{"password for hours", `{"Host":"` + ecr + `","Username":"AWS","Password":"good"}`, "AWS", 204, true},
		{"helper", `{"Host":"r.example","Helper":"pass"}`, "", 204, false},
		{"identity of the machines", `{"Host":"` + ecr + `","CloudIdentity":true}`, "", 204, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			k, d := &keeper{}, &door{}
			r := httptest.NewRequest(http.MethodPost, "/skein/registries", strings.NewReader(c.body))
			r.Header.Set("Content-Type", "application/json")
			w := ask(New(Config{Swarm: k, Registries: d}), r)
			if w.Code != c.status || d.tried != c.tried || (k.got != nil) != (c.status == 204) || len(k.got.GetAuth()) > 0 != c.secret {
				t.Errorf("got %d %s, tried %q, kept %v", w.Code, w.Body, d.tried, k.got)
			}
		})
	}
}
