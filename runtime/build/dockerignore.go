package build

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"strings"

	"github.com/moby/buildkit/client/llb"
	"github.com/moby/buildkit/frontend/dockerui"
	"github.com/moby/buildkit/frontend/gateway/client"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"skein/runtime/errkind"
)

// maxIgnoreFile bounds a .dockerignore, in bytes.
const maxIgnoreFile = 1 << 20

// hideIgnored keeps the Dockerfile and .dockerignore of a tar context from COPY if the latter lists them. Clients leave out all other ignored
// files, but must send these two; "docker build -f -" relies on it for a Dockerfile with a random name.
func hideIgnored(ctx context.Context, c client.Client) (client.Client, error) {
	opts := c.BuildOpts()
	url := opts.Opts[dockerui.DefaultLocalNameContext]
	download, name, ok := dockerui.DetectHTTPContext(url)
	if !ok || !strings.HasPrefix(url, "http://"+contextHost) {
		return c, nil
	}
	// The frontend unpacks by the same step, so it runs once.
	whole := llb.Scratch().File(llb.Copy(*download, "/"+name, "/", &llb.CopyInfo{AttemptUnpack: true}))
	patterns, err := ignorePatterns(ctx, c, whole)
	if err != nil {
		return nil, err
	}
	var remove *llb.FileAction
	for _, file := range []string{dockerui.DefaultDockerignoreName, cmp.Or(opts.Opts["filename"], dockerui.DefaultDockerfileName)} {
		file = path.Clean("/" + file)
		ignored, err := patternmatcher.MatchesOrParentMatches(file[1:], patterns)
		if err != nil {
			return nil, fmt.Errorf(".dockerignore: %w", err)
		}
		if ignored {
			remove = remove.Rm(file, llb.WithAllowNotFound(true))
		}
	}
	if remove == nil {
		return c, nil
	}
	opts.Opts = maps.Clone(opts.Opts)
	delete(opts.Opts, dockerui.DefaultLocalNameContext)
	return withInputs{c, opts, map[string]llb.State{
		dockerui.DefaultLocalNameDockerfile: whole,
		dockerui.DefaultLocalNameContext:    whole.File(remove, dockerui.WithInternalName("apply .dockerignore")),
	}}, nil
}

// ignorePatterns reads the .dockerignore of a context. There need not be one.
func ignorePatterns(ctx context.Context, c client.Client, files llb.State) ([]string, error) {
	def, err := files.Marshal(ctx)
	if err != nil {
		return nil, err
	}
	res, err := c.Solve(ctx, client.SolveRequest{Definition: def.ToPB(), Evaluate: true})
	if err != nil {
		return nil, fmt.Errorf("unpack the build context: %w", err)
	}
	ref, err := res.SingleRef()
	if err != nil {
		return nil, err
	}
	text, err := ref.ReadFile(ctx, client.ReadRequest{Filename: dockerui.DefaultDockerignoreName, Range: &client.FileRange{Length: maxIgnoreFile + 1}})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read .dockerignore: %w", err)
	case len(text) > maxIgnoreFile:
		return nil, errkind.Invalid(".dockerignore has more than %d bytes: use patterns instead of single names", maxIgnoreFile)
	}
	return ignorefile.ReadAll(bytes.NewReader(text))
}

// withInputs gives the frontend its Dockerfile and context ready-made.
type withInputs struct {
	client.Client
	opts   client.BuildOpts
	inputs map[string]llb.State
}

func (w withInputs) BuildOpts() client.BuildOpts { return w.opts }

func (w withInputs) Inputs(context.Context) (map[string]llb.State, error) { return w.inputs, nil }
