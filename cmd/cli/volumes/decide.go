package volumes

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// Commands returns backup, restore, mv, failover, grow, adopt and reset.
func Commands(c daemon.Client, await AwaitService) []*cobra.Command {
	complete := func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return completeNodes(c)(cmd, args, typed)
		}
		return daemon.Complete(c, volume.Path, func(v volume.Volume) string { return v.Name })(cmd, args, typed)
	}
	r := volume.Request{Force: true}
	adopt := &cobra.Command{
		Use: "adopt [OPTIONS] VOLUME [NODE]", Short: "Use a spare, or the copy of a volume that is on a given node", ValidArgsFunction: complete,
		Long: `Switch services to the data that NODE has under the volume's name, or at the path of a bind mount. With --spare, switch them to
that volume instead, as when you undo a restore. Their tasks restart. The former data is kept as a spare; nothing is deleted.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if r.Spare != "" {
				return cobra.RangeArgs(1, 2)(cmd, args)
			}
			return cobra.ExactArgs(2)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			if len(args) > 1 {
				r.Node = args[1]
			}
			out, err := decide(c, cmd, "adopt", r, "is")
			if err != nil {
				return err
			}
			return await.forUsers(c, cmd, append(out.Together, r.Name), out.Users)
		},
	}
	reset := &cobra.Command{
		Use: "reset [OPTIONS] VOLUME", Short: "Start the tasks of a volume with an empty one", Args: cobra.ExactArgs(1), ValidArgsFunction: complete,
		Long: "Give up a volume that no task runs on, and let its tasks start with an empty one. What a node still has of it is kept as a spare; nothing is deleted.",
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name = args[0]
			_, err := decide(c, cmd, "reset", r, "starts empty")
			return err
		},
	}
	adopt.Flags().StringVar(&r.Spare, "spare", "", "Volume to switch in, such as the VOLUME.before-TIME that a restore has kept")
	reset.Flags().StringVar(&r.Node, "node", "", "Node for the empty volume (default: one that its services may run on)")
	for _, cmd := range []*cobra.Command{adopt, reset} {
		cmd.Flags().StringVar(&r.From, "from", "", fromUsage)
	}
	return []*cobra.Command{backupCommand(c), restoreCommand(c, await), moveCommand(c), failoverCommand(c), historyCommand(c), growCommand(c), adopt, reset}
}

const fromUsage = "Node of the copy that is replaced, where there are several"

func decide(c daemon.Client, cmd *cobra.Command, verb string, r volume.Request, what string) (out volume.Outcome, _ error) {
	if err := c.Ask(cmd, http.MethodPost, volume.Path+"/"+verb, r, &out); err != nil {
		return out, err
	}
	_, err := fmt.Fprintln(output.Wrapped(cmd.OutOrStdout()), outcome(r.Name, what, out))
	return out, err
}

func outcome(name, what string, out volume.Outcome) string {
	text := fmt.Sprintf("Volume %s %s on %s.", name, what, out.Node)
	if len(out.Users) > 0 {
		text += fmt.Sprintf(" Tasks of %s start there.", strings.Join(out.Users, ", "))
	}
	if len(out.Together) > 0 {
		text += fmt.Sprintf(" Switched with it: %s.", strings.Join(out.Together, ", "))
	}
	if out.Aside != "" {
		text += fmt.Sprintf(" The former data is kept as volume %s.", out.Aside)
	}
	if len(out.Kept) > 0 {
		text += fmt.Sprintf(" The copy on %s is kept as a spare.", strings.Join(out.Kept, ", "))
	}
	return printable.Line(text)
}
