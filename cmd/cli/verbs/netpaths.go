package verbs

import (
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
)

func netPathsCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "paths", Short: "Measure the paths between nodes: direct or relayed, encryption, delay, loss, MTU", Args: cobra.NoArgs}
	o, nodes := output.ListFlags(cmd), cmd.Flags().StringSlice("node", nil, "Only from this node (id or hostname; may be repeated)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return printPaths(cmd, d, o, *nodes) }
	return cmd
}

func printPaths(cmd *cobra.Command, d daemon.Client, o *output.Options, nodes []string) error {
	var paths []endpoint.NetPath
	if err := d.Get(cmd, endpoint.GetNetPaths.Path+"?"+url.Values{"node": nodes}.Encode(), &paths); err != nil {
		return err
	}
	if len(paths) == 0 && o.IsTable() {
		fmt.Fprintln(cmd.OutOrStdout(), "No paths: nothing travels between nodes yet.")
		return nil
	}
	return pathTable.Print(cmd.OutOrStdout(), o, paths)
}

var pathTable = output.Table[endpoint.NetPath]{
	Header: []string{"FROM", "TO", "PATH", "ENCRYPTED", "DELAY", "LOSS", "MTU"},
	Row: func(p endpoint.NetPath) []string {
		if p.Err != "" {
			return []string{p.From, "-", "the node does not answer", "-", "-", "-", "-"}
		}
		path, encrypted, delay, mtu := "direct, "+p.Addr, "no", "-", "-"
		if p.Relay != "" {
			path = "relayed by " + p.Relay
		}
		if p.Kernel {
			encrypted = "yes, kernel"
		} else if p.Encrypted {
			encrypted = "yes, userspace"
		}
		if p.Lost < p.Sent {
			delay = fmt.Sprintf("%.1f ms", 1000*p.Delay)
		} else {
			path = "none"
		}
		if p.MTU != 0 {
			mtu = fmt.Sprint(p.MTU)
		}
		return []string{p.From, p.To, path, encrypted, delay, fmt.Sprintf("%d%%", 100*p.Lost/max(1, p.Sent)), mtu}
	},
}
