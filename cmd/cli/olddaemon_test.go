package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/cli/cli/config"

	"skein/manager/api"
	"skein/manager/api/whois"
)

// namedDaemon counts the requests beyond those that open a connection, and responds to each with null.
type namedDaemon struct {
	t        *testing.T
	server   string
	requests atomic.Int64
}

func (d *namedDaemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !strings.HasPrefix(r.UserAgent(), "Skein/test ") {
		d.t.Errorf("%s %s comes from %q", r.Method, r.URL.Path, r.UserAgent())
	}

	w.Header().Set("Server", d.server)
	if path.Base(r.URL.Path) == "_ping" {
		whois.Node{ID: "node", ClusterID: "ours"}.Set(w.Header())
		return
	}

	d.requests.Add(1)
	_, _ = io.WriteString(w, "null")
}

func TestVerbsOnAnOldDaemon(t *testing.T) {
	const old = "Skein/0.9.0 (linux)"
	for _, test := range []struct {
		name, server, command string
		isRefused             bool
	}{
		{name: "a read", server: old, command: "status", isRefused: true},
		{name: "a write as the first request", server: old, command: "cron run report", isRefused: true},
		{name: "a verb in a group of Docker's", server: old, command: "stack lock shop", isRefused: true},
		{name: "deploy", server: old, command: "deploy shop", isRefused: true},
		{name: "stack deploy", server: old, command: "stack deploy -c compose.yaml shop", isRefused: true},
		{name: "run --like, which begins with Docker's client", server: old, command: "run --like web true", isRefused: true},
		{name: "Docker's verb", server: old, command: "secret ls"},
		{name: "Docker's verb on Skein's route", server: old, command: "stack rm shop"},
		{name: "swarm upgrade", server: old, command: "swarm upgrade --finish"},
		{name: "the previous release", server: whois.Product(api.PreviousRelease, "linux"), command: "cron ls"},
		{name: "another server", server: "Docker/0.9.0 (linux)", command: "cron ls"},
	} {
		for _, way := range []string{"--host", "--context"} {
			t.Run(test.name+" by "+way, func(t *testing.T) {
				defer config.SetDir(config.Dir())
				config.SetDir(t.TempDir())
				t.Chdir(t.TempDir())
				if err := os.WriteFile("compose.yaml", []byte("services: {web: {image: web}}"), 0o600); err != nil {
					t.Fatal(err)
				}

				d := &namedDaemon{t: t, server: test.server}
				server := httptest.NewServer(d)
				defer server.Close()

				var said strings.Builder
				run := func(line string) int {
					root := New("test")
					root.SetOut(io.Discard)
					return Run(t.Context(), root, strings.Fields(line), &said)
				}

				target := "tcp://" + server.Listener.Addr().String()
				if way == "--context" {
					run("context create far --docker host=" + target)
					target = "far"
				}
				code := run(way + " " + target + " " + test.command)

				namesStep := strings.HasPrefix(said.String(), "the daemon has version 0.9.0") && strings.Contains(said.String(), "skein upgrade")
				if failed := code != 0; failed != test.isRefused || namesStep != test.isRefused {
					t.Errorf("exit code %d: %s", code, &said)
				}
				if sent := d.requests.Load(); test.isRefused != (sent == 0) {
					t.Errorf("the daemon got %d requests", sent)
				}
			})
		}
	}
}

func TestUpgradeVerbsExist(t *testing.T) {
	root := New("test")
	for _, verb := range upgradeVerbs {
		if cmd := descendant(root, verb); cmd == nil || needsCurrentDaemon(cmd, nil) {
			t.Errorf("%q is no verb, or is refused", verb)
		}
	}
}
