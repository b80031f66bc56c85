package deploy

import (
	"context"
	"io"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	docker "github.com/moby/moby/client"

	composefile "skein/cmd/cli/stack"
	"skein/manager/api/project"
)

// readCompose turns a Compose file into what "skein deploy" sends, so that a test meets the defaults that users meet.
func (c *cluster) readCompose(text string) project.Project {
	c.Helper()

	source, err := composefile.Open(composefile.Input{Files: []string{"-"}, Stdin: strings.NewReader(text)})
	c.must(nil, err)

	deployment, err := composefile.Prepare(c.Context(), silentTerminal{}, source, composefile.Options{
		Name: "shop", ResolveImage: "never", Prune: true, Quiet: true, Strict: true,
		ComposeFirst: true,
		Check:        func(project.Check) (project.Refusals, error) { return project.Refusals{}, nil },
	})
	c.must(nil, err)

	sent, err := deployment.Project(c.Context())
	c.must(nil, err)
	return sent
}

type silentTerminal struct{ command.Cli }

func (silentTerminal) Client() docker.APIClient { return emptyDaemon{} }
func (silentTerminal) Err() *streams.Out        { return streams.NewOut(io.Discard) }

type emptyDaemon struct{ docker.APIClient }

func (emptyDaemon) ServiceList(context.Context, docker.ServiceListOptions) (docker.ServiceListResult, error) {
	return docker.ServiceListResult{}, nil
}
