package verbs

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
)

// moveRow is one line of /skein/rebalance.
type moveRow struct {
	ServiceName, FromHostname, ToHostname string
	Slot                                  uint64
}

// RebalanceCommand is `skein rebalance`: level the nodes, the plan first.
func RebalanceCommand(d daemon.Client) *cobra.Command {
	var apply bool
	var o *output.Options
	cmd := &cobra.Command{
		Use: "rebalance [SERVICE]", Short: "Show which tasks should move to level the nodes, or move them", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: d.CompleteSpecs("/services"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, method := "/skein/rebalance", http.MethodGet
			if len(args) > 0 {
				path += "?service=" + url.QueryEscape(args[0])
			}
			if apply {
				method = http.MethodPost
			}
			var rows []moveRow
			if err := d.Ask(cmd, method, path, nil, &rows); err != nil {
				return err
			}
			if len(rows) == 0 && o.IsTable() {
				fmt.Fprintln(cmd.OutOrStdout(), "Nothing to move: the nodes are level, or what runs is about to change anyway.")
				return nil
			}
			if err := moveTable.Print(cmd.OutOrStdout(), o, rows); err != nil {
				return err
			}
			switch {
			case !o.IsTable():
			case apply:
				fmt.Fprintln(cmd.ErrOrStderr(), `These tasks are being moved. Follow them with "skein service ps SERVICE".`)
			default:
				fmt.Fprintln(cmd.ErrOrStderr(), "Nothing was moved. To move these tasks, add --apply.")
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&apply, "apply", false, "move them: each task runs until its successor does, as many at once as the service's updates allow")
	o = output.ListFlags(cmd)
	cmd.MarkFlagsMutuallyExclusive("apply", "filter")
	return cmd
}

var moveTable = output.Table[moveRow]{
	Header: []string{"TASK", "FROM", "TO"},
	Row: func(r moveRow) []string {
		return []string{fmt.Sprintf("%s.%d", r.ServiceName, r.Slot), r.FromHostname, r.ToHostname}
	},
}
