package cli

import (
	"fmt"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/printable"
)

// warnOfMissingVote has "swarm join" say what keeps a new manager out of the Raft group. Docker's response to a join has no warnings.
func warnOfMissingVote(swarmJoin *cobra.Command, docker command.Cli) {
	run := swarmJoin.RunE
	swarmJoin.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); err != nil {
			return err
		}

		if node, ok := ownManagerNode(cmd, docker); ok && node.ManagerStatus == nil && node.Status.Message != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: %s: %s\n", printable.Line(node.Description.Hostname), printable.Line(node.Status.Message))
		}
		return nil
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
