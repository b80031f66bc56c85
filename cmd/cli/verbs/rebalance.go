package verbs

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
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
			query, method := "", http.MethodGet
			if len(args) > 0 {
				query = "?service=" + url.QueryEscape(args[0])
			}
			if apply {
				method = http.MethodPost
			}

			// This is asked first, because a service whose moves have begun only counts as changing.
			var balance endpoint.Balance
			var balanceErr error
			if o.IsTable() {
				balanceErr = d.Get(cmd, endpoint.GetBalance.Path+query, &balance)
			}
			var rows []moveRow
			if err := d.Ask(cmd, method, endpoint.Rebalance.Path+query, nil, &rows); err != nil {
				return err
			}

			if len(rows) == 0 && o.IsTable() {
				fmt.Fprintln(cmd.OutOrStdout(), "Nothing to move.")
			} else if err := moveTable.Print(cmd.OutOrStdout(), o, rows); err != nil {
				return err
			}

			if balanceErr != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "Could not ask which tasks stay:", balanceErr)
			} else {
				printBalance(cmd.ErrOrStderr(), balance, len(rows) > 0)
			}

			switch {
			case !o.IsTable(), len(rows) == 0:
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

// stayAdvice has the cause of each reason, and what lets such tasks move.
var stayAdvice = map[endpoint.StayReason]string{
	endpoint.StaysMember:    `members of a set, which must not run twice. "skein volume mv --live VOLUME NODE" moves one with its data, a drain one without`,
	endpoint.StaysWithData:  `their data is on their node. "skein volume mv --live VOLUME NODE" moves it`,
	endpoint.StaysWithCache: "they have anonymous volumes. If those may always start empty, set the labels skein.volume.home=off and skein.rebalance=on",
	endpoint.StaysInGroup:   `they run with their volume group. Move its data with "skein volume mv --live VOLUME NODE", or remove the label skein.volume.group`,
	endpoint.StaysOff:       "rebalancing is off for them. Set the label skein.rebalance=on",
	endpoint.StaysPacked:    "their strategy is binpack. Set the label skein.placement.strategy=spread",
	endpoint.StaysSingle:    "single replicas. If two tasks may run at once during the move, set the label skein.rebalance=on",
	endpoint.StaysChanging:  "their service is starting, updating or moving. Try again when it has finished",
	endpoint.StaysNoNode:    `no emptier node takes them. Check their placement, reservations and host ports, and "skein node ls"`,
	endpoint.StaysSpread:    "a move would not spread their service any better",

	endpoint.StaysNoRestart:      "their restart condition is none, so they get no successor. Set it to on-failure or any",
	endpoint.StaysOnInactiveNode: `their node is paused or silent. See "skein node ls"`,
}

// printBalance prints the replicas on each node, and the tasks that stay on the fuller ones, grouped by reason.
func printBalance(w io.Writer, balance endpoint.Balance, hasMoves bool) {
	if len(balance.Nodes) == 0 {
		return
	}

	var counts []string
	for _, n := range balance.Nodes {
		counts = append(counts, fmt.Sprintf("%d on %s", n.Tasks, n.Hostname))
	}
	heading := "Replicas:"
	if hasMoves {
		heading = "Replicas after these moves:"
	}
	fmt.Fprintln(w, heading, printable.Line(strings.Join(counts, ", ")))

	tasksByReason := map[endpoint.StayReason][]string{}
	for _, t := range balance.Staying {
		tasksByReason[t.Reason] = append(tasksByReason[t.Reason], fmt.Sprintf("%s.%d", t.ServiceName, t.Slot))
	}
	for _, why := range slices.Sorted(maps.Keys(tasksByReason)) {
		advice := cmp.Or(stayAdvice[why], string(why)) // A newer manager may have more reasons.
		fmt.Fprintln(w, "Staying:", printable.Line(strings.Join(tasksByReason[why], ", ")))
		fmt.Fprintln(w, "    "+printable.Line(advice))
	}
}
