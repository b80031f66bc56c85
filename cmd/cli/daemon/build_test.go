package daemon

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	builder "skein/runtime/build/client"
	"skein/runtime/errkind"
)

type refusingCli struct{ command.Cli }

type refusingClient struct{ client.APIClient }

func (refusingCli) Client() client.APIClient { return refusingClient{} }

func (refusingClient) DialHijack(context.Context, string, string, map[string][]string) (net.Conn, error) {
	return nil, errors.New("unable to upgrade, received 403")
}

func TestARefusedBuildHasTheDaemonsText(t *testing.T) {
	const text = "ann may not build: ask an admin"
	c := Client{
		Docker: func(*cobra.Command) (command.Cli, error) { return refusingCli{}, nil },
		Request: func(*cobra.Command, string, string, http.Header, any) (io.ReadCloser, error) {
			return nil, errkind.Denied(text)
		},
	}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	_, err := c.Build(cmd, builder.Options{Context: t.TempDir(), Dockerfile: "-", Stdin: strings.NewReader("FROM scratch")}, "quiet")
	if err == nil || err.Error() != text {
		t.Errorf("got %v, want %q", err, text)
	}
}
