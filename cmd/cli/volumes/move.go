package volumes

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
)

func moveCommand(d daemon.Client) *cobra.Command {
	var move endpoint.VolumeMove
	cmd := &cobra.Command{
		Use: "mv [--from NODE] VOLUME [VOLUME...] NODE", Short: "Move local volumes to another node; tasks of services follow", Args: cobra.MinimumNArgs(2),
		ValidArgsFunction: completeVolume(d, completeNodes(d)),
		Long: `Move local volumes to another node of the cluster. Ask a manager. Tasks of services that have the volumes are placed there from then on.
Nothing may run with the volumes meanwhile: scale services to 0 before, and up again afterwards.`,
		Example: `  skein service scale db=0
  skein volume mv data worker2
  skein service scale db=1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			move.Volumes, move.To = args[:len(args)-1], args[len(args)-1]
			if err := d.Ask(cmd, http.MethodPost, "/skein/volumes/move", move, &move); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: from %s to %s\n", strings.Join(move.Volumes, ", "), move.From, move.To)
			return err
		},
	}
	cmd.Flags().StringVar(&move.From, "from", "", "Node that has the volumes (default where services have them, or the one that is asked)")
	return cmd
}
