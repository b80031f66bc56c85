// Package daemontest connects a daemon.Client to a function, in memory, so that it works in virtual time too.
package daemontest

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errhttp"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/common"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/runtime/reason"
)

// Client gets what answer returns as JSON, or its error with the status of its kind. Docker's versioned routes are unavailable.
func Client(t *testing.T, answer func(*http.Request) (any, error)) daemon.Client {
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go serve(theirs, answer)
		return ours, nil
	}
	api, err := client.New(client.WithHost("tcp://daemon.invalid:1"), client.WithAPIVersion(client.MaxAPIVersion), client.WithDialContext(dial))
	if err != nil {
		t.Fatal(err)
	}
	return daemon.Client{Docker: func(*cobra.Command) (command.Cli, error) { return docker{api: api}, nil }}
}

type docker struct {
	command.Cli
	api client.APIClient
}

func (d docker) Client() client.APIClient { return d.api }

func (docker) In() *streams.In { return streams.NewIn(http.NoBody) }

func (docker) ConfigFile() *configfile.ConfigFile { return &configfile.ConfigFile{} }

func serve(conn net.Conn, answer func(*http.Request) (any, error)) {
	defer conn.Close()
	req, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	var body any
	err = errdefs.ErrUnavailable
	if !strings.HasPrefix(req.URL.Path, "/v"+client.MaxAPIVersion) {
		body, err = answer(req)
	}
	_, _ = io.Copy(io.Discard, req.Body)
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		endpoint.SetReason(w.Header(), reason.Of(err))
		w.WriteHeader(errhttp.ToHTTP(err))
		body = common.ErrorResponse{Message: err.Error()}
	}
	_ = json.NewEncoder(w).Encode(body)
	_ = w.Result().Write(conn) // the client may have what it wants
}
