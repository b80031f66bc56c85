package volumes

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

func moveCommand(d daemon.Client) *cobra.Command {
	var move endpoint.VolumeMove
	var live bool
	cmd := &cobra.Command{
		Use: "mv [OPTIONS] VOLUME [VOLUME...] NODE", Short: "Move local volumes to another node; tasks of services follow", Args: cobra.MinimumNArgs(2),
		ValidArgsFunction: completeVolume(d, completeNodes(d)),
		Long: `Move local volumes to another node of the cluster. Run this against a manager. The services that use the volumes follow them.
Stop those services first, or use --live: it copies the volumes while the tasks run, and stops the tasks only to copy the
last changes. With --live, all volumes of those tasks move together. If one is a project folder, the tasks are stopped for the
whole copy. A folder also stays on its former node, as a spare.`,
		Example: `  skein volume mv --live shop_pg worker2`,
		RunE: func(cmd *cobra.Command, args []string) error {
			move.Volumes, move.To = args[:len(args)-1], args[len(args)-1]
			if live {
				return moveRunning(d, cmd, move.Volumes, move.To)
			}
			if err := reviewTarget(d, cmd, move.To); err != nil {
				return err
			}
			if err := d.Ask(cmd, http.MethodPost, "/skein/volumes/move", move, &move); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: from %s to %s\n", strings.Join(move.Volumes, ", "), move.From, move.To)
			noteFoldersLeft(cmd.OutOrStdout(), move.Volumes, move.From)
			return err
		},
	}
	cmd.Flags().StringVar(&move.From, "from", "", "Node that has the volumes (default: where services use them, or else the node you are connected to)")
	cmd.Flags().BoolVar(&live, "live", false, "Copy while the tasks run, and stop them only for the last changes")
	cmd.MarkFlagsMutuallyExclusive("from", "live")
	return cmd
}

// reviewTarget warns of a drained node, and asks on a terminal. A script may fill a node on purpose before it activates it.
func reviewTarget(d daemon.Client, cmd *cobra.Command, name string) error {
	var node swarm.Node
	err := d.Ask(cmd, http.MethodGet, "/nodes/"+url.PathEscape(name), nil, &node)
	if err != nil || node.Spec.Availability != swarm.NodeAvailabilityDrain {
		return cmd.Context().Err() // The move reports what is wrong with the name.
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: node %s is drained, so tasks that need these volumes wait for \"skein node update --availability active %s\".\n", name, shellquote.Word(name))
	_, err = askOnTerminal(d, cmd)
	return err
}

// moveRunning moves volumes to a node. Those that another has taken along are left out.
func moveRunning(d daemon.Client, cmd *cobra.Command, names []string, node string) error {
	var moved []string
	for _, name := range names {
		if slices.Contains(moved, name) {
			continue
		}
		if err := review(d, cmd, volume.PlanRequest{Action: volume.Move, Name: name}, true); err != nil {
			return err
		}
		var out volume.Handover
		if err := d.Ask(cmd, http.MethodPost, endpoint.MoveRunningVolume.Path, volume.Request{Name: name, Node: node}, &out); err != nil {
			return err
		}
		moved = append(moved, out.Volumes...)
		printHandover(cmd.OutOrStdout(), out)
	}
	return nil
}

func failoverCommand(d daemon.Client) *cobra.Command {
	var r volume.Request
	cmd := &cobra.Command{
		Use: "failover [OPTIONS] VOLUME", Short: "Fail over to the standby copy of a volume", Args: cobra.ExactArgs(1),
		ValidArgsFunction: daemon.Complete(d, volume.Path, func(v volume.Volume) string { return v.Name }),
		Long: `Restart the tasks of a volume on its standby copy. All volumes of those tasks fail over together. If the volume's node is up,
this is a move, and nothing is lost. If it is gone, the command waits until that node has certainly stopped writing, and says how much time
is lost. The old copy is kept as a spare.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			if err := review(d, cmd, volume.PlanRequest{Action: volume.FailOver, Name: r.Name}, r.Force); err != nil {
				return err
			}
			var out volume.Handover
			if err := d.Ask(cmd, http.MethodPost, endpoint.FailOverVolume.Path, r, &out); err != nil {
				return err
			}
			printHandover(cmd.OutOrStdout(), out)
			return nil
		},
	}
	cmd.Flags().BoolVarP(&r.Force, "force", "f", false, "Fail over even if the last writes cannot be sent, the standby copy is old, or the volume's node may still be writing")
	return cmd
}

func printHandover(w io.Writer, h volume.Handover) {
	lines := []string{fmt.Sprintf("%s: from %s to %s", strings.Join(h.Volumes, ", "), h.From, h.To)}
	stopped := h.Stopped.Round(10 * time.Millisecond)
	switch {
	case !h.Time.IsZero():
		lines = append(lines, fmt.Sprintf("The data is as of %s: up to %v of writes are lost.", h.Time.Format(time.RFC3339Nano), volume.RoundLoss(h.Lost)))
	case h.LeftBehind != "":
		lines = append(lines, fmt.Sprintf("These volumes have all their writes. The tasks were stopped for %v.", stopped))
	default:
		lines = append(lines, fmt.Sprintf("Nothing is lost. The tasks were stopped for %v.", stopped))
	}
	if slices.ContainsFunc(h.Volumes, path.IsAbs) {
		lines = append(lines, "That is the time of the whole copy, because a project folder is not copied ahead.")
	}
	if h.LeftBehind != "" {
		lines = append(lines, fmt.Sprintf("WARNING: %s.", h.LeftBehind))
	}
	if len(h.Users) > 0 {
		lines = append(lines, fmt.Sprintf("Tasks of %s start there.", strings.Join(h.Users, ", ")))
	}
	if h.Kept != "" {
		lines = append(lines, fmt.Sprintf("The copy on %s is kept as a spare: %s.", h.From, h.Kept))
	}
	if len(h.Previous) > 0 {
		lines = append(lines, fmt.Sprintf("The previous snapshot is kept on %s as %s.", h.To, strings.Join(h.Previous, ", ")))
	}
	for _, line := range lines {
		fmt.Fprintln(w, printable.Line(line))
	}
	noteFoldersLeft(w, h.Volumes, h.From)
}
