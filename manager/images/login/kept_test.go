package login

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

// inProcess answers without a connection.
type inProcess http.HandlerFunc

func (f inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	f(w, r)
	return w.Result(), r.Context().Err()
}

func TestTokenIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked, status atomic.Int32
		c := New(nowhere{t}, inProcess(func(w http.ResponseWriter, _ *http.Request) {
			n := asked.Add(1)
			time.Sleep(time.Second)
			w.WriteHeader(int(status.Load()))
			fmt.Fprintf(w, `{"access_token": "token %d", "expires_in": 3600}`, n)
		}))
		for i, step := range []struct {
			after  time.Duration
			status int32
			want   string
			asked  int32
		}{
			{0, 200, "token 1", 1},
			{44 * time.Minute, 200, "token 1", 1},
			{2 * time.Minute, 429, "token 1", 2},
			{time.Second, 429, "token 1", 2},
			{13 * time.Minute, 503, "", 3},
			{time.Second, 200, "", 3},
			{failurePause, 200, "token 4", 4},
			{50 * time.Minute, 403, "", 5},
		} {
			time.Sleep(step.after)
			status.Store(step.status)
			gone, cancel := context.WithCancel(t.Context())
			cancel()
			_, _ = c.Machine(gone, googleHost) // the first to ask does not wait
			var nodes sync.WaitGroup
			for range 50 {
				nodes.Go(func() {
					if got, err := c.Machine(t.Context(), googleHost); got.Password != step.want || (err == nil) != (step.want != "") {
						t.Errorf("step %d: got %q, %v; want %q", i, got.Password, err, step.want)
					}
				})
			}
			if nodes.Wait(); asked.Load() != step.asked {
				t.Fatalf("step %d: the cloud was asked %d times, want %d", i, asked.Load(), step.asked)
			}
		}
	})
}

func TestBusyCloudIsNoRefusal(t *testing.T) {
	file := keyFile(t)
	for _, x := range []struct {
		status int
		body   string
		busy   bool
	}{{429, "", true}, {500, "", true}, {503, "", true}, {410, "", true}, {400, `{"__type": "ThrottlingException"}`, true}, {400, `{"__type": "AccessDeniedException"}`, false}, {401, "", false}} {
		cloud := inProcess(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, x.body, x.status) })
		c := New(cloud, cloud)
		for host, key := range map[string][2]string{ecrHost: {awsID, awsSecret}, googleHost: {"_json_key", file}, azureHost: {principal, "good"}} {
			_, byKey := c.Key(t.Context(), host, key[0], key[1])
			_, asMachine := c.Machine(t.Context(), host)
			for _, err := range []error{byKey, asMachine} {
				if errdefs.IsUnavailable(err) != x.busy || errdefs.IsInvalidArgument(err) == x.busy {
					t.Errorf("%+v: %v", x, err)
				}
			}
		}
	}
}

func TestNamesOfECR(t *testing.T) {
	for registry, want := range map[string]string{
		"dkr.ecr.eu-west-1.amazonaws.com":                "api.ecr.eu-west-1.amazonaws.com",
		"dkr.ecr.cn-north-1.amazonaws.com.cn":            "api.ecr.cn-north-1.amazonaws.com.cn",
		"dkr.ecr-fips.us-east-1.amazonaws.com":           "ecr-fips.us-east-1.amazonaws.com",
		"dkr-ecr.eu-west-1.on.aws":                       "ecr.eu-west-1.api.aws",
		"dkr-ecr-fips.us-east-1.on.aws":                  "ecr-fips.us-east-1.api.aws",
		"dkr-ecr.cn-north-1.on.amazonwebservices.com.cn": "ecr.cn-north-1.api.amazonwebservices.com.cn",
	} {
		host := "123456789012." + registry
		if got, _ := ecrAPI(host); got != want || !api.IsCloudKey(host, "AKIAIOSFODNN7EXAMPLE") {
			t.Errorf("%s: tokens come from %s, want %s and that it takes a key", registry, got, want)
		}
	}
}
