package verbs

import (
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
)

// SwarmUpgradeCommand is `skein swarm upgrade`: until when the former version can return, and the end of that.
func SwarmUpgradeCommand(d daemon.Client) *cobra.Command {
	var req endpoint.UpgradeRequest
	cmd := &cobra.Command{
		Use: "upgrade [--finish | --after DURATION]", Short: "Show the progress of an upgrade, or finish it", Args: cobra.NoArgs,
		Long: "Show the cluster's feature level and the versions of its managers. After an upgrade the level stays for a day, so that the former version can return.\n" +
			"Features that need the new level are refused until then. Once it has risen, managers of the former version stop.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			method, body := http.MethodGet, any(nil)
			if req.Finish || cmd.Flags().Changed("after") {
				if !req.Finish && req.After <= 0 {
					return fmt.Errorf("--after %s: want a time from now on, as 72h; --finish does it now", req.After)
				}
				method, body = http.MethodPost, req
			}
			var st endpoint.UpgradeStatus
			if err := d.Ask(cmd, method, "/skein/upgrade", body, &st); err != nil {
				return err
			}
			return printUpgrade(cmd.OutOrStdout(), st)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&req.Finish, "finish", false, "Raise the feature level now: the former version cannot return")
	f.DurationVar(&req.After, "after", 0, "Raise it so long from now, as 72h")
	cmd.MarkFlagsMutuallyExclusive("finish", "after")
	return cmd
}

func printUpgrade(w io.Writer, st endpoint.UpgradeStatus) error {
	fmt.Fprintf(w, "The cluster has feature level %d", st.Level)
	switch {
	case st.RisesAt != nil:
		fmt.Fprintf(w, ". It goes to level %d on %s, or now with \"skein swarm upgrade --finish\".\nUntil then, managers that know only level %d can return.\n",
			st.Known, st.RisesAt.Format("2006-01-02 15:04 MST"), st.Level)
	case st.Known > st.Level:
		fmt.Fprintf(w, " and is about to wait for level %d.\n", st.Known)
	case st.Known < st.Level:
		fmt.Fprintln(w, `. A manager that does not know it cannot start: run "skein upgrade --node NAME".`)
	default:
		fmt.Fprintln(w, ", the highest that all managers know.")
	}
	tw := tabwriter.NewWriter(w, 0, 4, 3, ' ', 0)
	fmt.Fprintln(tw, "\nNODE\tROLE\tVERSION\tKNOWS LEVEL")
	for _, n := range st.Nodes {
		fmt.Fprintf(tw, "%s\t%s\t%s\t%d\n", n.Hostname, n.Role, n.Version, n.Level)
	}
	return tw.Flush()
}
