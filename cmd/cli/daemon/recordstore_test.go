package daemon

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/context/store"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/remote"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goldenConfig copies what "context create" of release 76719064 has written: "prod" with the values of "machine add", and a plain "node".
func goldenConfig(t *testing.T) string {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/config-76719064")))
	return dir
}

// startCommand sets a client up as the command line does.
func startCommand(t *testing.T, dir, context string) (Client, *cobra.Command, command.Cli) {
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard))
	must(t, err)
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	d := New(docker, &flags.ClientOptions{ConfigDir: dir, Context: context})
	_, err = d.Docker(cmd)
	must(t, err)
	return d, cmd, docker
}

func TestContextsOfAFormerRelease(t *testing.T) {
	for name, wantEndpoint := range map[string]string{"prod": "ssh://root@b/run/skein/skein.sock", "node": "ssh://root@a"} {
		_, _, docker := startCommand(t, goldenConfig(t), name)
		w := newWorld("ab")
		for _, want := range []string{"a", "b"} {
			record, err := LoadContext(docker, name)
			must(t, err)
			command := w.command(t, &record, AnyManager)
			command.save = func(change func(*Context)) error { return UpdateContext(docker, name, change) }
			must(t, command.write())
			if got := namesOf(w.takeWrites()); got != want {
				t.Fatalf("%s: the write reached %q, want %q", name, got, want)
			}
			w.change("a", stopDaemon)
		}

		must(t, store.Import("copy", docker.ContextStore(), store.Export(name, docker.ContextStore())))
		stored, err := readStored(docker, "copy")
		must(t, err)
		record, err := stored.record()
		must(t, err)
		if stored.endpoint.Host != wantEndpoint || record.NodeID != "id-a" || record.Cluster.ID != "ours" || len(record.Managers) != 2 {
			t.Errorf("%s: after export and import, docker connects to %s, and the record is %+v", name, stored.endpoint.Host, record)
		}

		stored.endpoint.Host = "ssh://root@x"
		record, err = stored.record()
		if err != nil || record.isPinned() || len(record.hosts()) != 1 || record.Host != "ssh://root@x" {
			t.Errorf("%s: after an update by docker: %+v, %v", name, record, err)
		}
	}
}

func TestParallelUpdatesLoseNothing(t *testing.T) {
	_, _, docker := startCommand(t, goldenConfig(t), "prod")
	var commands sync.WaitGroup
	for i := range 10 {
		commands.Go(func() {
			if err := UpdateContext(docker, "prod", func(c *Context) { c.SetLogin(strconv.Itoa(i), remote.Machine{Host: "x"}) }); err != nil {
				t.Error(err)
			}
		})
	}
	commands.Wait()
	if record, err := LoadContext(docker, "prod"); err != nil || len(record.Logins) != 10 {
		t.Errorf("got %v, %v", record.Logins, err)
	}
}

// listeningWorld returns a configuration whose context "prod" leads to a fake daemon by TCP.
func listeningWorld(t *testing.T) (w *fakeWorld, dir string, listener net.Listener) {
	w = newWorld("a")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go w.serve(w.node("a"), conn)
		}
	}()
	dir = goldenConfig(t)
	_, _, docker := startCommand(t, dir, "prod")
	must(t, UpdateContext(docker, "prod", func(c *Context) { c.repoint("tcp://" + listener.Addr().String()) }))
	return w, dir, listener
}

func removeByDocker(t *testing.T, dir string) error {
	d, _, docker := startCommand(t, dir, "prod")
	defer docker.Client().Close()
	_, err := docker.Client().ServiceRemove(t.Context(), "shop", client.ServiceRemoveOptions{})
	return d.Explain(err)
}

func removeByOwnRoute(t *testing.T, dir string) error {
	d, cmd, docker := startCommand(t, dir, "prod")
	defer docker.Client().Close()
	return d.Explain(d.Ask(cmd, http.MethodDelete, "/skein/stacks/shop", nil, nil))
}

func TestOutcomeOfWrites(t *testing.T) {
	for name, remove := range map[string]func(*testing.T, string) error{"docker's": removeByDocker, "own": removeByOwnRoute} {
		w, dir, listener := listeningWorld(t)
		expect := func(step, writes string, unknown bool) {
			err := remove(t, dir)
			var notSent *connectError
			got := namesOf(w.takeWrites())
			if got != writes || errors.Is(err, ErrOutcomeUnknown) != unknown || errors.As(err, &notSent) != (writes == "") {
				t.Errorf("%s route, %s: the write reached %q: %v", name, step, got, err)
			}
		}
		expect("first use", "a", false)
		w.change("a", rebuild)
		expect("rebuilt", "", false)
		_, _, docker := startCommand(t, dir, "prod")
		_, err := AcceptContext(t.Context(), docker, "prod", "")
		must(t, err)
		expect("accepted", "a", false)
		w.change("a", loseAnswers)
		expect("answer lost", "a", true)
		must(t, listener.Close())
		expect("daemon stopped", "", false)
	}
}

func TestAConfigurationThatCannotBeWritten(t *testing.T) {
	w, dir, _ := listeningWorld(t)
	// Permissions would not stop root, but a file in the place of the directory does.
	must(t, os.RemoveAll(filepath.Join(dir, "skein")))
	must(t, os.WriteFile(filepath.Join(dir, "skein"), nil, 0o600))
	if err := removeByDocker(t, dir); err != nil || len(w.takeWrites()) != 1 {
		t.Errorf("the command failed: %v", err)
	}
}
