package daemon

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/runtime/errkind"
)

// identifyLimit bounds the wait for a daemon whose cluster is not on record.
const identifyLimit = 10 * time.Second

// contextGuard protects a user who expects DOCKER_CONTEXT to choose the cluster, as it does for docker.
type contextGuard struct {
	cmd    *cobra.Command
	docker command.Cli
	named  Context // by the variable

	compared sync.Once
	differs  bool

	mu      sync.Mutex // held during the question, so that parallel changes wait for its answer
	asked   bool
	refusal error
}

// guardContext returns nil unless DOCKER_CONTEXT names a context of Skein other than the current one.
func guardContext(cmd *cobra.Command, docker *command.DockerCli) (*contextGuard, error) {
	name := os.Getenv(command.EnvOverrideContext)
	if name == "" || name == docker.CurrentContext() || cmd.Name() == cobra.ShellCompRequestCmd {
		return nil, nil
	}

	named, isSkein := loadSkeinContext(docker, name)
	if !isSkein {
		return nil, nil
	}

	guard := &contextGuard{cmd: cmd, docker: docker, named: named}
	return guard, command.WithAPIClientOptions(client.WithHTTPRequestHook(guard.checkRequest))(docker)
}

func (c Client) guard() *contextGuard {
	if c.session == nil {
		return nil
	}
	return c.session.guard
}

// CheckContext warns if DOCKER_CONTEXT names another cluster, and before a change also asks on a terminal. Each request does that by
// itself. This is for work that bypasses the client, as over SSH, or that cannot wait for an answer once it has begun, as a build.
func (c Client) CheckContext(cmd *cobra.Command, changes bool) error {
	if _, err := c.Docker(cmd); err != nil {
		return err
	}
	return c.guard().check(changes)
}

func (g *contextGuard) checkRequest(req *http.Request) error {
	return g.check(changesSomething(req))
}

func (g *contextGuard) check(changes bool) error {
	if g == nil {
		return nil
	}

	g.compared.Do(g.compareAndWarn)
	if !g.differs || !changes {
		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.asked {
		g.asked = true
		g.refusal = g.ask()
	}
	return g.refusal
}

// refused returns the error that ends a command whose user has not agreed.
func (g *contextGuard) refused() error {
	if g == nil {
		return nil
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refusal
}

func (g *contextGuard) compareAndWarn() {
	g.differs = !g.namesClusterInUse()
	if g.differs {
		fmt.Fprintf(g.cmd.ErrOrStderr(), "WARNING: skein ignores DOCKER_CONTEXT=%[1]s and uses the context %[2]s. To reach %[1]s: skein --context %[1]s COMMAND\n",
			g.named.Name, g.docker.CurrentContext())
	}
}

func (g *contextGuard) namesClusterInUse() bool {
	inUse, err := newSearch(g.docker, g.docker.CurrentContext(), HomeNode)
	if err != nil {
		return false
	}
	if !g.named.isPinned() {
		return slices.Contains(inUse.record.hosts(), g.named.Host)
	}

	identity, err := identifyHome(g.cmd.Root().Context(), inUse)
	return err == nil && g.named.Check(identity) == nil
}

// identifyHome connects only if there is no record: for this machine's daemon, and at the first use of a context.
func identifyHome(ctx context.Context, s search) (Identity, error) {
	if s.record.NodeID != "" {
		return Identity{Cluster: s.record.Cluster, NodeID: s.record.NodeID}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, identifyLimit)
	defer cancel()
	conn, err := s.dial(ctx, s.record.Host)
	if err != nil {
		return Identity{}, err
	}
	defer conn.Close()

	return probe{conn: conn, token: s.token}.identify(ctx)
}

func (g *contextGuard) ask() error {
	yes, _ := g.cmd.Flags().GetBool("yes") // Not every verb has the flag.
	if yes || !g.docker.In().IsTerminal() {
		return nil
	}

	// The verb's own context may have the deadline of one request.
	agreed, err := output.Confirm(g.cmd.Root(), fmt.Sprintf("Make changes in %s?", g.docker.CurrentContext()))
	if agreed || err != nil {
		return err
	}

	// Verbs that wait for a daemon do not repeat a request after this kind of error.
	return errkind.New(errdefs.ErrPermissionDenied, "nothing was changed: choose the cluster with --context, or unset DOCKER_CONTEXT")
}
