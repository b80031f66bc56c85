// Package client builds images through a daemon: what `skein build` does. It reads the context, secrets and credentials of its user and serves
// them to the build, and shows the progress. It knows the flags of docker build, no command line. Used by cmd/cli; package build uses its
// credentials for clients that have no session.
package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	solvererr "github.com/moby/buildkit/solver/errdefs"
	"github.com/moby/buildkit/util/progress/progressui"
	"golang.org/x/sync/errgroup"
)

// Daemon is the connection to a daemon; docker's API client is one.
type Daemon interface {
	// DialHijack asks for an upgrade of url to proto and returns the connection.
	DialHijack(ctx context.Context, url, proto string, header map[string][]string) (net.Conn, error)
}

// Result of a build.
type Result struct {
	ImageID  string            // empty when the output is none of the daemon's images
	Metadata map[string]string // all that BuildKit says of the result
}

// Build builds and shows the progress on screen, in the mode "auto", "plain", "tty", "rawjson" or "quiet". An error that comes from a line of the Dockerfile has
// been shown with that line already.
func Build(ctx context.Context, d Daemon, o Options, screen io.Writer, mode string) (Result, error) {
	opt, err := solveOptions(o)
	if err != nil {
		return Result{}, err
	}
	if ctx, err = withCredentialFiles(ctx, o, opt); err != nil {
		return Result{}, err
	}
	brief := mode == Brief
	if brief {
		mode = "auto"
	}
	display, err := progressui.NewDisplay(screen, progressui.DisplayMode(mode))
	if err != nil {
		return Result{}, fmt.Errorf("--progress %s: %w", mode, err)
	}
	ctx, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	c, err := connect(ctx, refusing{d, refuse}, o.Header)
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	status := make(chan *client.SolveStatus)
	var resp *client.SolveResponse
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		resp, err = c.Solve(gctx, nil, opt, status)
		return err
	})
	g.Go(func() error {
		shown := hideInProgress(status, o.Hider)
		if brief {
			if shown = noteworthy(shown); shown == nil {
				return nil
			}
		}
		_, err := display.UpdateFrom(context.WithoutCancel(ctx), shown) // the last words too
		return err
	})
	if err := g.Wait(); err != nil {
		if ctx.Err() != nil {
			return Result{}, context.Cause(ctx)
		}
		if refusal := asCredentialsError(err); refusal != nil {
			return Result{}, refusal
		}
		for _, s := range solvererr.Sources(err) {
			var excerpt strings.Builder
			_ = s.Print(&excerpt) // the error itself follows
			fmt.Fprint(screen, hideInExcerpt(excerpt.String(), o.Hider))
		}
		return Result{}, err
	}
	m := resp.ExporterResponse
	return Result{ImageID: m[exptypes.ExporterImageConfigDigestKey], Metadata: m}, nil
}

// refusing ends a build with the cause for which the daemon denied one of its connections. gRPC would bury it in words of its own.
type refusing struct {
	daemon Daemon
	refuse context.CancelCauseFunc
}

func (r refusing) DialHijack(ctx context.Context, url, proto string, header map[string][]string) (net.Conn, error) {
	conn, err := r.daemon.DialHijack(ctx, url, proto, header)
	if errdefs.IsPermissionDenied(err) {
		r.refuse(err)
	}
	return conn, err
}

func connect(ctx context.Context, d Daemon, own map[string][]string) (*client.Client, error) {
	dial := func(ctx context.Context, url, proto string, header map[string][]string) (net.Conn, error) {
		all := map[string][]string{}
		maps.Copy(all, header)
		maps.Copy(all, own)
		return d.DialHijack(ctx, url, proto, all)
	}
	return client.New(ctx, "",
		client.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx, "/grpc", "h2c", nil) }),
		client.WithSessionDialer(func(ctx context.Context, proto string, header map[string][]string) (net.Conn, error) {
			return dial(ctx, "/session", proto, header)
		}))
}

// ErrNoContext says that the directory to build from is none.
var ErrNoContext = errors.New("the build context must be a directory, a URL, or - for standard input")

func isDir(path string) error {
	st, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("build context: %w", err)
	}
	if !st.IsDir() {
		return fmt.Errorf("build context %s: %w", path, ErrNoContext)
	}
	return nil
}
