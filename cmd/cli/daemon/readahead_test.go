package daemon

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	endpoints "github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/whois"
)

// clientOfContext returns a client whose context leads to a handler.
func clientOfContext(t *testing.T, handler http.HandlerFunc) (Client, *command.DockerCli) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	before := config.Dir()
	t.Cleanup(func() { config.SetDir(before) })
	config.SetDir(t.TempDir())

	endpoint := endpoints.EndpointMeta{Host: "tcp://" + server.Listener.Addr().String()}
	far := store.Metadata{Name: "far", Metadata: command.DockerContext{}, Endpoints: map[string]any{endpoints.DockerEndpoint: endpoint}}
	if err := store.New(config.ContextStoreDir(), command.DefaultContextStoreConfig()).CreateOrUpdate(far); err != nil {
		t.Fatal(err)
	}

	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	return New(docker, &flags.ClientOptions{Context: "far"}), docker
}

func TestReadAhead(t *testing.T) {
	for _, c := range []struct {
		name        string
		first       string // is read ahead before the state
		between     string // the method of a request for the state, before the GET that is checked
		dockerWrite bool
		fresh       bool
	}{
		{name: "serves the next read", first: "/other"},
		{name: "goes on after a refusal", first: "/refused"},
		{name: "serves only one read", first: "/other", between: http.MethodGet, fresh: true},
		{name: "ends at a write", first: "/other", between: http.MethodPost, fresh: true},
		{name: "ends at a write of Docker's client", first: "/other", dockerWrite: true, fresh: true},
		{name: "stops without a leader", first: "/unavailable", fresh: true},
		{name: "survives a lost connection", first: "/broken", fresh: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var changed atomic.Bool
			d, docker := clientOfContext(t, func(w http.ResponseWriter, r *http.Request) {
				whois.Node{ID: "a", ClusterID: "ours"}.Set(w.Header())
				switch r.URL.Path {
				case "/refused":
					w.WriteHeader(http.StatusForbidden)
				case "/unavailable":
					w.WriteHeader(http.StatusServiceUnavailable)
				case "/broken":
					panic(http.ErrAbortHandler)
				}
				fmt.Fprint(w, changed.Load())
			})
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())

			d.ReadAhead(cmd, Reads(c.first, "/state")...)
			changed.Store(true)

			var err error
			if c.between != "" {
				err = d.Ask(cmd, c.between, "/state", nil, nil)
			}
			if c.dockerWrite {
				_, err = docker.Client().ServiceRemove(t.Context(), "web", client.ServiceRemoveOptions{})
			}
			if err != nil {
				t.Fatal(err)
			}

			var fresh bool
			if err := d.Get(cmd, "/state", &fresh); err != nil || fresh != c.fresh {
				t.Errorf("got the new state: %v, want %v: %v", fresh, c.fresh, err)
			}
		})
	}
}

func TestARepeatableWriteIsNotResentOnASharedConnection(t *testing.T) {
	var writes atomic.Int64
	d, _ := clientOfContext(t, func(w http.ResponseWriter, r *http.Request) {
		whois.Node{ID: "a", ClusterID: "ours"}.Set(w.Header())
		if r.Method == http.MethodPost {
			writes.Add(1)
			panic(http.ErrAbortHandler)
		}
	})
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	if err := d.Get(cmd, "/state", nil); err != nil {
		t.Fatal(err)
	}

	err := d.Repeatable().Ask(cmd, http.MethodPost, "/state", "new", nil)
	if err == nil || writes.Load() != 1 {
		t.Errorf("%d writes and the error %v, want one that fails", writes.Load(), err)
	}
}
