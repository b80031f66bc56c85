package cli

import (
	"fmt"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/relayed"
)

// warnAfterJoin has "swarm join" say what is wrong with the new node. Docker's response to a join has no warnings.
func warnAfterJoin(swarmJoin *cobra.Command, docker command.Cli) {
	run := swarmJoin.RunE
	swarmJoin.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); err != nil {
			return err
		}

		warnOfMissingVote(cmd, docker)
		warnOfClosedPort(cmd, docker)
		return nil
	}
}

// warnOfMissingVote says what keeps a new manager out of the Raft group.
func warnOfMissingVote(cmd *cobra.Command, docker command.Cli) {
	if node, ok := ownManagerNode(cmd, docker); ok && node.ManagerStatus == nil && node.Status.Message != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: %s: %s\n", printable.Line(node.Description.Hostname), printable.Line(node.Status.Message))
	}
}

// warnOfClosedPort says nothing if the daemon cannot tell, as one of 0.16.0: the join has succeeded all the same.
func warnOfClosedPort(cmd *cobra.Command, docker command.Cli) {
	d := daemon.Client{Docker: func(*cobra.Command) (command.Cli, error) { return docker, nil }}
	var paths []endpoint.NetPath
	if err := d.Get(cmd, endpoint.GetRelayedPaths.Path, &paths); err != nil {
		return
	}

	if warning := relayed.ClosedPortWarning(paths); warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "WARNING:", warning)
	}
}

// ownManagerNode is false for a worker, and if the managers cannot be asked: the join has succeeded all the same.
func ownManagerNode(cmd *cobra.Command, docker command.Cli) (swarm.Node, bool) {
	info, err := docker.Client().Info(cmd.Context(), client.InfoOptions{})
	if err != nil || !info.Info.Swarm.ControlAvailable {
		return swarm.Node{}, false
	}

	found, err := docker.Client().NodeInspect(cmd.Context(), info.Info.Swarm.NodeID, client.NodeInspectOptions{})
	return found.Node, err == nil
}
