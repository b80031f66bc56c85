package cli

import (
	"fmt"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/endpoint"
)

const plainTextWarning = `WARNING: this cluster is not encrypted: requests will travel between nodes in plain text.
Give this machine the kernel module wireguard or /dev/net/tun, restart the daemon, and run "skein cluster set encryption=on".
To accept plain text: skein cluster set encryption=off
`

// warnOfPlainText has "swarm init" read back whether the new cluster is encrypted. A machine without WireGuard founds a plain one,
// since the command has no flag that accepts plain text. So the exit code stays 0.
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
			if node.Table == api.MeshTable && node.Encryption == "off" {
				fmt.Fprint(cmd.ErrOrStderr(), plainTextWarning)
			}
		}
		return nil
	}
}
