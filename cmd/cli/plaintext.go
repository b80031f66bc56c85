package cli

import (
	"fmt"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

// warnOfPlainText has "swarm init" read back whether a cluster on a public address is encrypted. Releases founded such a cluster without
// WireGuard too, so the exit code stays 0.
func warnOfPlainText(swarmInit *cobra.Command, docker command.Cli) {
	run := swarmInit.RunE
	swarmInit.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); err != nil || cmd.Flags().Changed("force-new-cluster") {
			return err
		}
		d := daemon.Client{Docker: func(*cobra.Command) (command.Cli, error) { return docker, nil }}
		var rows []endpoint.NetStatusRow
		if err := d.Get(cmd, endpoint.GetNetStatus.Path, &rows); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: cannot tell whether the cluster is encrypted: %v. See \"skein net status\".\n", err)
		}
		for _, node := range rows {
			if node.Table == api.MeshTable && node.Encryption == "off" && site.PublicText(node.Addr) {
				fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: %s is a public address, but this machine cannot encrypt: requests will travel between nodes in plain text.\n"+
					"Give it the kernel module wireguard or /dev/net/tun, and restart the daemon. To accept plain text: skein cluster set encryption=off\n", node.Addr)
			}
		}
		return nil
	}
}
