package volumes

import (
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/volume"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
)

func completeNodes(d daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(d, "/nodes", func(n swarm.Node) string { return n.Description.Hostname })
}

// completeVolume offers this node's volumes for the first argument, and leaves the others to rest.
func completeVolume(d daemon.Client, rest cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) (names []string, _ cobra.ShellCompDirective) {
		if len(args) > 0 {
			return rest(cmd, args, typed)
		}
		var list volume.ListResponse
		_ = d.Get(cmd, "/volumes", &list) // no daemon, no names
		for _, v := range list.Volumes {
			names = append(names, v.Name)
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
