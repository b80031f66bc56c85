package daemon

import (
	"context"
	"net"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"
)

// Hijacker opens connections that change from HTTP to another protocol, as those of a build do.
type Hijacker struct {
	client Client
	cmd    *cobra.Command
}

// Hijacker returns the one for a command.
func (c Client) Hijacker(cmd *cobra.Command) Hijacker { return Hijacker{c, cmd} }

// DialHijack is that of Docker's client, but if the daemon refuses the user, the error has its text and its kind.
func (h Hijacker) DialHijack(ctx context.Context, url, proto string, header map[string][]string) (net.Conn, error) {
	docker, err := h.client.Docker(h.cmd)
	if err != nil {
		return nil, err
	}
	conn, err := docker.Client().DialHijack(ctx, url, proto, header)
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	// Docker's client keeps only the status of the answer, so ask again.
	answer, refusal := h.client.Request(h.cmd, http.MethodPost, url, header, nil)
	if refusal == nil {
		_ = answer.Close()
	}
	if errdefs.IsPermissionDenied(refusal) {
		return nil, refusal
	}
	return nil, err
}
