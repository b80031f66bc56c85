package build

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/frontend"
	dockerfile "github.com/moby/buildkit/frontend/dockerfile/builder"
	"github.com/moby/buildkit/frontend/gateway/client"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver/pb"
)

// buildDockerfile is the compiled-in frontend.
func buildDockerfile(ctx context.Context, c client.Client) (*client.Result, error) {
	c, err := hideIgnored(ctx, c)
	if err != nil {
		return nil, err
	}
	return dockerfile.Build(ctx, c)
}

// dockerfileFrontends are the images that a `# syntax=` line names for the language that is compiled in.
var dockerfileFrontends = map[string]bool{"docker.io/docker/dockerfile": true, "docker.io/docker/dockerfile-upstream": true}

// syntaxFrontend answers `# syntax=docker/dockerfile:…` with the frontend in this binary: nothing is pulled, and no foreign program gets to
// steer a build.
type syntaxFrontend struct{ dockerfile frontend.Frontend }

// Solve implements frontend.Frontend.
func (f syntaxFrontend) Solve(ctx context.Context, llb frontend.FrontendLLBBridge, exec executor.Executor, opt map[string]string, inputs map[string]*pb.Definition, sid string, sm *session.Manager) (*frontend.Result, error) {
	source := opt[frontend.KeySource]
	name, err := reference.ParseNormalizedNamed(source)
	if err != nil {
		return nil, fmt.Errorf("syntax %q: %w: %w", source, err, errdefs.ErrInvalidArgument)
	}
	if !dockerfileFrontends[name.Name()] {
		return nil, fmt.Errorf("syntax %q: only docker/dockerfile is built in, and frontends from other images are not run: remove the syntax line: %w",
			source, errdefs.ErrPermissionDenied)
	}
	if _, ok := opt["cmdline"]; !ok {
		opt["cmdline"] = source // keeps the frontend from looking for the line again
	}
	return f.dockerfile.Solve(ctx, llb, exec, opt, inputs, sid, sm)
}
