package dockerapi_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/authconfig"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
)

// remote notes what is pushed.
type remote struct{ ref, platform, user string }

func (f *remote) Push(_ context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	f.ref, f.platform, f.user = ref, platform, ""
	if auth != nil {
		f.user = auth.Username
	}
	emit(jsonstream.Message{Status: "The push refers to repository [x]"})
	if strings.Contains(ref, "broken") {
		return errors.New("registry x is down")
	}
	return nil
}

func (f *remote) Login(_ context.Context, a registry.AuthConfig) (string, error) {
	if a.Password != "p" {
		return "", errdefs.ErrUnauthenticated.WithMessage("incorrect username or password")
	}
	return "identity", nil
}

func TestRegistries(t *testing.T) {
	back := &remote{}
	h := dockerapi.New(dockerapi.Config{Registries: back})
	auth, err := authconfig.Encode(registry.AuthConfig{Username: "u"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path, body string
		status     int
		want       string // in the answer
		pushed     remote
	}{
		{"/images/r.example/team/app/push?tag=v1", "", 200, "The push refers to repository [x]", remote{"r.example/team/app:v1", "", "u"}},
		{"/images/app/push", "", 200, "The push refers", remote{"app", "", "u"}},
		{`/images/app/push?tag=v1&platform={"os":"linux","architecture":"arm64","variant":"v8"}`, "", 200, "", remote{"app:v1", "linux/arm64", "u"}},
		{"/images/app/push?tag=v1&platform=linux/x86_64", "", 200, "", remote{"app:v1", "linux/amd64", "u"}},
		{"/images/broken/push?tag=v1", "", 200, `"errorDetail":{"message":"registry x is down"},"error":"registry x is down"`, remote{"broken:v1", "", "u"}},
		{"/images/app/push?tag=v1&platform=a/b/c/d", "", 400, "invalid platform", remote{}},
		{"/images/App/push?tag=v1", "", 400, "invalid reference format", remote{}},
		{"/auth", `{"username":"u","password":"p"}`, 200, `{"IdentityToken":"identity","Status":"Login Succeeded"}`, remote{}},
		{"/auth", `{"username":"u","password":"q"}`, 401, "incorrect username or password", remote{}},
		{"/auth", `{`, 400, "", remote{}},
	} {
		*back = remote{}
		r := httptest.NewRequest(http.MethodPost, "http://x/"+strings.NewReplacer("{", "%7B", "}", "%7D", `"`, "%22").Replace(c.path[1:]), strings.NewReader(c.body))
		r.Header.Set(registry.AuthHeader, auth)
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.want) || *back != c.pushed {
			t.Errorf("%s %s: got %d %s and %+v, want %d %s and %+v", c.path, c.body, w.Code, w.Body, *back, c.status, c.want, c.pushed)
		}
	}
}

// wanted notes the platform that pulls and containers are asked for with.
type wanted struct {
	dockerapi.Images
	dockerapi.Containers
	platform string
}

func (w *wanted) ImagePull(_ context.Context, _ string, _ *registry.AuthConfig, platform string, _ func(jsonstream.Message)) error {
	w.platform = platform
	return nil
}

func (w *wanted) ContainerCreate(_ context.Context, _ string, _ container.CreateRequest, platform string) (container.CreateResponse, error) {
	w.platform = platform
	return container.CreateResponse{}, nil
}

func TestPlatformNames(t *testing.T) {
	back := &wanted{}
	h := dockerapi.New(dockerapi.Config{Images: back, Containers: back})
	for asked, want := range map[string]string{"": "", "linux/amd64": "linux/amd64", "linux/x86_64": "linux/amd64", "linux/arm64/v8": "linux/arm64", "linux/aarch64": "linux/arm64",
		"Linux/AMD64": "linux/amd64", "a/b/c/d": "refused"} {
		for _, path := range []string{"/images/create?fromImage=app:v1&platform=", "/containers/create?platform="} {
			back.platform = "refused"
			r := httptest.NewRequest(http.MethodPost, path+asked, strings.NewReader(`{"Image": "app"}`))
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if back.platform != want || (w.Code >= 400) != (want == "refused") {
				t.Errorf("%s%s: got %d and platform %q, want %q", path, asked, w.Code, back.platform, want)
			}
		}
	}
}
