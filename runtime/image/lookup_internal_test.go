package image

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/containerd/errdefs"
)

func lookUp(t *testing.T, s *store, ref string) error {
	named, err := parseRef(ref)
	if err != nil {
		t.Fatal(err)
	}
	s.web.setPlain("127.0.0.1:1")
	s.web.setPlain("127.0.0.1:2")
	_, _, err = s.askRegistry(t.Context(), named, &Auth{Username: "me", Password: "old"})
	return err
}

func TestASilentRegistryIsWaitedForOnce(t *testing.T) {
	virtually(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, func(t *testing.T, w *web) {
		s := &store{web: w}
		for _, step := range []struct {
			ref   string
			takes time.Duration
		}{
			{"127.0.0.1:1/web", documentTime},
			{"127.0.0.1:1/db", 0},
			{"127.0.0.1:2/web", documentTime},
			{"127.0.0.1:1/db", documentTime}, // It has had a minute to recover.
		} {
			began := time.Now()
			if err := lookUp(t, s, step.ref); !errdefs.IsUnavailable(err) || time.Since(began) != step.takes {
				t.Errorf("%s: %v after %s, want %s", step.ref, err, time.Since(began), step.takes)
			}
		}
	})
}

func TestWhichRefusalHoldsForEveryRepository(t *testing.T) {
	for _, c := range []struct {
		name    string
		ofToken int
		want    bool
	}{
		{"a wrong password", http.StatusUnauthorized, true},
		{"no token for the repository", http.StatusForbidden, false},
		{"a token without access", http.StatusOK, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			registry := func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/token" {
					w.WriteHeader(c.ofToken)
					_, _ = w.Write([]byte(`{"access_token": "t"}`))
					return
				}
				w.Header().Set("WWW-Authenticate", `Bearer realm="http://127.0.0.1:1/token",service="test"`)
				w.WriteHeader(http.StatusUnauthorized)
			}

			virtually(t, registry, func(t *testing.T, w *web) {
				err := lookUp(t, &store{web: w}, "127.0.0.1:1/web")
				isRefusal := errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err)
				if _, got := errors.AsType[loginError](err); got != c.want || !isRefusal {
					t.Errorf("got %t for %v", got, err)
				}
			})
		})
	}
}
