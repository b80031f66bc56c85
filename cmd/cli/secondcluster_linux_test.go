package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/config"
	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sys/unix"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/whois"
)

// serveCluster accepts every deploy, and returns its host. The stack shop exists only if hasStack is set.
func serveCluster(t *testing.T, socket string, hasStack bool) string {
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any
		switch route := path.Base(r.URL.Path); {
		case route == "_ping":
			w.Header().Set("Swarm", "active/manager")
			whois.Node{ID: "node", ClusterID: socket}.Set(w.Header())
		case route == "services" && hasStack:
			body = []swarm.Service{{ID: "web", Spec: swarm.ServiceSpec{
				Annotations:  swarm.Annotations{Name: "shop_web", Labels: map[string]string{api.StackLabel: "shop"}},
				TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "web"}},
			}}}
		case route == "apply":
			body = map[string]any{"State": project.Succeeded}
		}
		_ = json.NewEncoder(w).Encode(body)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return "unix://" + socket
}

// terminalWith returns the input of a terminal into which a line was typed.
func terminalWith(t *testing.T, line string) *os.File {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = keyboard.Close() })

	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })

	if _, err := fmt.Fprintln(keyboard, line); err != nil {
		t.Fatal(err)
	}
	return terminal
}

func TestAFolderAsksBeforeItsSecondCluster(t *testing.T) {
	const toProd = "--context prod deploy shop"

	tests := []struct {
		name, before, current, command, variable string
		answer                                   string
		asks                                     bool
	}{
		{name: "no", before: toProd, current: "other", command: "deploy shop", asks: true},
		{name: "yes", before: toProd, current: "other", command: "deploy shop", answer: "y", asks: true},
		{name: "Docker's verb", before: toProd, current: "other", command: "stack deploy -c compose.yaml shop", asks: true},
		{name: "a first deploy", current: "other", command: "deploy shop"},
		{name: "another stack", before: toProd, current: "other", command: "deploy blog"},
		{name: "another name for the cluster", before: toProd, current: "alias", command: "deploy shop"},
		{name: "it was here before", before: toProd + ",--context other deploy shop", current: "other", command: "deploy shop"},
		{name: "the stack exists", before: toProd, current: "shared", command: "deploy shop"},
		{name: "--yes", before: toProd, current: "other", command: "deploy --yes shop"},
		{name: "--context", before: toProd, current: "other", command: "--context other deploy shop"},
		{name: "DOCKER_CONTEXT agrees", before: toProd, current: "other", command: "deploy shop", variable: "DOCKER_CONTEXT=other"},
		{name: "CI", before: toProd, current: "other", command: "deploy shop", variable: "CI=1"},
		{name: "a plan", before: toProd, current: "other", command: "plan shop"},
		{name: "to a development cluster", before: toProd, current: "dev", command: "deploy shop"},
		{name: "from one", before: "--context dev deploy shop", current: "other", command: "deploy shop"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			defer config.SetDir(config.Dir())
			config.SetDir(t.TempDir())
			t.Chdir(t.TempDir())
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			for _, name := range []string{"CI", "SKEIN_HOST", "DOCKER_HOST", "DOCKER_CONTEXT"} {
				t.Setenv(name, "")
			}
			if err := os.WriteFile("compose.yaml", []byte("services: {web: {image: web}}"), 0o600); err != nil {
				t.Fatal(err)
			}

			run := func(line string, stdin io.Reader) (code int, said string) {
				var out strings.Builder
				root := New("test")
				root.SetIn(stdin)
				root.SetOut(io.Discard)
				root.SetErr(&out)
				return Run(t.Context(), root, strings.Fields(line), &out), out.String()
			}

			// The name of a subtest's folder is too long for a socket.
			sockets, err := os.MkdirTemp("", "skein")
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(sockets)

			prod := serveCluster(t, sockets+"/prod", false)
			setup := []string{
				"context create prod --docker host=" + prod,
				"context create alias --docker host=" + prod,
				"context create other --docker host=" + serveCluster(t, sockets+"/other", false),
				"context create shared --docker host=" + serveCluster(t, sockets+"/shared", true),
				"context create dev --docker host=" + serveCluster(t, sockets+"/c1/n1/run/skein/skein.sock", false),
				"context use " + test.current,
			}
			for _, line := range append(setup, strings.FieldsFunc(test.before, func(c rune) bool { return c == ',' })...) {
				if code, said := run(line, http.NoBody); code != 0 {
					t.Fatalf("%s: %s", line, said)
				}
			}

			if name, value, isSet := strings.Cut(test.variable, "="); isSet {
				t.Setenv(name, value)
			}
			code, said := run(test.command, terminalWith(t, test.answer))
			asks := strings.Contains(said, "deployed stack shop to prod, but the current context is other")
			isDeclined := test.asks && test.answer == ""
			if asks != test.asks || (code != 0) != isDeclined {
				t.Errorf("exit code %d, want a question: %v\n%s", code, test.asks, said)
			}
		})
	}
}
