// This file says which cluster a command has reached, and whether its user has named that cluster.

package daemon

import (
	"os"
	"regexp"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
)

// Target is the cluster that a command talks to.
type Target struct {
	// ID is the cluster's. A daemon that is dialled directly is not asked for it, so its address stands in.
	ID string
	// Name is that of the context, or the address if there is no context.
	Name string
	// IsImplied is set if only the current context has chosen the cluster.
	IsImplied bool
	// IsForDevelopment marks a cluster of "skein dev".
	IsForDevelopment bool
}

// developmentSocket matches the socket of a node of "skein dev", whose /run is a folder that is named after the node.
var developmentSocket = regexp.MustCompile(`/n\d+/run/skein/skein\.sock$`)

// Target sends no request, so it must come after the command's first one.
func (c Client) Target(cmd *cobra.Command) (Target, error) {
	docker, err := c.Docker(cmd)
	if err != nil || c.session == nil {
		return Target{}, err
	}

	host := docker.DockerEndpoint().Host
	target := Target{ID: host, Name: docker.CurrentContext(), IsForDevelopment: developmentSocket.MatchString(host)}
	if target.Name == command.DefaultContextName {
		target.Name = host
	}
	if id := c.connector().clusterID(); id != "" {
		target.ID = id
	}

	// DOCKER_CONTEXT chooses nothing. But if it names a context of Skein, the user means the current one, or the guard asks.
	isNamedForDocker := c.guard() != nil || os.Getenv(command.EnvOverrideContext) == docker.CurrentContext()
	target.IsImplied = c.session.usesCurrentContext && !isNamedForDocker
	return target, nil
}

// clusterID is empty before the first connection. c may be nil.
func (c *connector) clusterID() string {
	if c == nil {
		return ""
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return ""
	}
	return c.current.identity.Cluster.ID
}
