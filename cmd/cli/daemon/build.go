package daemon

import (
	"context"
	"net"
	"net/http"
	"os"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	builder "skein/runtime/build/client"
)

// Build builds an image, and shows the progress on standard error. If the daemon refuses the user, the error is its text.
func (c Client) Build(cmd *cobra.Command, o builder.Options, progress string) (builder.Result, error) {
	docker, err := c.Docker(cmd)
	if err != nil {
		return builder.Result{}, err
	}
	ctx, refuse := context.WithCancelCause(cmd.Context())
	defer refuse(nil)
	return builder.Build(ctx, upgrader{c, cmd, docker.Client(), refuse}, o, os.Stderr, progress)
}

// upgrader ends a build with the cause for which one of its connections was refused.
type upgrader struct {
	Client
	cmd    *cobra.Command
	docker builder.Daemon
	refuse context.CancelCauseFunc
}

func (u upgrader) DialHijack(ctx context.Context, url, proto string, header map[string][]string) (net.Conn, error) {
	conn, err := u.docker.DialHijack(ctx, url, proto, header)
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	// Docker's client keeps only the status of the answer, so ask again.
	switch answer, refusal := u.Request(u.cmd, http.MethodPost, url, header, nil); {
	case refusal == nil:
		_ = answer.Close()
	case errdefs.IsPermissionDenied(refusal):
		u.refuse(refusal)
	}
	return nil, err
}
