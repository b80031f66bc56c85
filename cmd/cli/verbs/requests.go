package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/requestspb"
)

// RequestsCommand is `skein requests`.
func RequestsCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "requests [APP|SERVICE|HOST]", Short: "List recent HTTP requests to routes, from all nodes", Args: cobra.MaximumNArgs(1),
		Example: "skein requests shop --status 5xx\nskein requests shop.example.com --by path", ValidArgsFunction: d.CompleteSpecs("/services"),
	}
	o := output.FollowFlags(cmd)
	f := cmd.Flags()
	follow := f.BoolP("follow", "f", false, "Keep printing new requests")
	since := f.String("since", "", "Only from this time on, as 2030-01-31T12:00:00Z, 2030-01-31, or 42m ago as 42m")
	var status statusFlag
	f.Var(&status, "status", "Only this status or class, such as 404 or 5xx, or cut for the responses that a drain has cut")
	by := f.String("by", "", "Sum up all requests of the last 5 minutes by path or client")
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions([]string{"path", "client"}, cobra.ShellCompDirectiveNoFileComp))

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *by != "" && (*follow || status.last != "") {
			return errors.New("--by sums up all requests of a period, so it does not go with --follow or --status")
		}

		if status.count > 1 {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: only the last --status counts (%s). For several, use --filter 'status=4*' --filter 'status=5*'\n", printable.Line(status.last))
		}

		// A duration goes by the leader's clock, which is nearer to those of the nodes.
		if _, err := time.ParseDuration(*since); err != nil {
			*since = instant(*since)
		}
		search := requestSearch{names: args, since: *since, status: status.last, by: *by, filters: o.Filters}
		query := search.query()
		fetch := func(cursor string) (result requestspb.Result, _ error) {
			query.Set("after", cursor)
			err := d.Get(cmd, endpoint.ListRequests.Path+"?"+query.Encode(), &result)
			return result, err
		}

		result, err := fetch("")
		if err != nil {
			return err
		}
		if *follow {
			follower := requestFollower{out: cmd.OutOrStdout(), notes: cmd.ErrOrStderr(), options: o, fetch: fetch}
			return follower.run(cmd.Context(), result)
		}
		return printRequests(cmd, o, search, result)
	}
	return cmd
}

// statusFlag is a string flag that counts how often it was given.
type statusFlag struct {
	last  string
	count int
}

// Set implements pflag.Value.
func (f *statusFlag) Set(value string) error {
	f.last = value
	f.count++
	return nil
}

// String implements pflag.Value.
func (f *statusFlag) String() string { return f.last }

// Type implements pflag.Value.
func (f *statusFlag) Type() string { return "string" }

func printRequests(cmd *cobra.Command, o *output.Options, search requestSearch, result requestspb.Result) (err error) {
	var shown int
	if search.by == "" {
		shown, err = printMatches(cmd.OutOrStdout(), requestTable, o, result.Requests)
	} else {
		shown, err = printMatches(cmd.OutOrStdout(), requestSumTable(search.by, result.Sums), o, result.Sums)
	}
	if err != nil {
		return err
	}

	if shown == 0 {
		search.explainEmpty(cmd.ErrOrStderr(), result)
	}
	printCoverage(cmd.ErrOrStderr(), result)
	search.printCuts(cmd.ErrOrStderr(), result)
	if len(result.Problems) > 0 {
		return fmt.Errorf("the requests of some nodes are missing:\n%s", printable.Text(strings.Join(result.Problems, "\n")))
	}
	return nil
}

// printMatches prints the rows that the filters keep, and returns their number.
func printMatches[T any](w io.Writer, table output.Table[T], o *output.Options, rows []T) (int, error) {
	matches, err := table.Filter(o, rows)
	if err != nil {
		return 0, err
	}
	return len(matches), table.Print(w, o, matches)
}

var requestTable = output.Table[requestspb.Request]{
	Header: []string{"TIME", "STATUS", "DURATION", "METHOD", "PATH", "CLIENT", "TASK", "HOST", "SERVICE", "NODE"}, Unprinted: 3,
	Row: func(r requestspb.Request) []string {
		status := strconv.Itoa(r.Status)
		if r.Shed {
			status += " overload"
		}
		if r.BrokeOff {
			status += " broken"
		}
		if r.Cut != "" {
			status += " cut"
		}
		return []string{stamp(r.Time), status, requestDuration(r.Duration), r.Method, r.Host + r.Path, r.Client, cmp.Or(r.Task, "-"), r.Host, r.Service, r.Node}
	},
	Aliases: func(r requestspb.Request) map[string]string {
		return map[string]string{"STATUS": strconv.Itoa(r.Status), "PATH": r.Path}
	},
	ID: func(r requestspb.Request) string { return r.Host + r.Path },
}

// requestSumTable prints the column CUT only if a drain has cut something, and REVISION only if several versions have responded. They
// come last, so that the other columns keep their places.
func requestSumTable(by string, sums []requestspb.Sum) output.Table[requestspb.Sum] {
	hasCuts := slices.ContainsFunc(sums, func(s requestspb.Sum) bool { return s.Cut > 0 })
	hasVersions := slices.ContainsFunc(sums, func(s requestspb.Sum) bool { return s.Revision > 0 })

	table := output.Table[requestspb.Sum]{
		Header: []string{strings.ToUpper(by), "REQUESTS", "ERRORS", "OVERLOAD", "TOTAL TIME", "MEAN", "LONGEST", "AT TASK", "MEAN AT TASK"},
	}
	if hasVersions {
		table.Header = append(table.Header, "REVISION")
	}
	table.Header = append(table.Header, "CUT")
	if !hasCuts {
		table.Unprinted = 1
	}

	table.Row = func(s requestspb.Sum) []string {
		row := []string{
			cmp.Or(s.Key, "(other)"), fmt.Sprint(s.Requests), fmt.Sprint(s.Errors), fmt.Sprint(s.Shed),
			requestDuration(s.Total), requestDuration(s.Mean), requestDuration(s.Longest),
			timeAtTask(s.TotalAtTask), timeAtTask(s.MeanAtTask),
		}
		if hasVersions {
			row = append(row, revisionOfSum(s))
		}
		return append(row, fmt.Sprint(s.Cut))
	}
	return table
}

func revisionOfSum(s requestspb.Sum) string {
	if s.Revision == 0 {
		return "-"
	}
	return fmt.Sprint(s.Revision)
}

// timeAtTask shows a dash for a time that is missing.
func timeAtTask(d *time.Duration) string {
	if d == nil {
		return "-"
	}
	return requestDuration(*d)
}

// requestDuration is finer than printable.Duration, which would show most requests as 0s or 1s.
func requestDuration(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.1fms", d.Seconds()*1000)
	}
	return d.Round(10 * time.Millisecond).String()
}

func printCoverage(w io.Writer, r requestspb.Result) {
	fmt.Fprintf(w, "Covers the last %s (since %s) on %s.\n", printable.Duration(r.Until.Sub(r.Since)), r.Since.Format(time.RFC3339), someNodes(r.Nodes))
	if len(r.Requests) > 0 && r.Requests[0].Time.Before(r.Since) {
		fmt.Fprintln(w, "Of earlier requests, only some are still kept.")
	}
	if len(r.StartedLater) > 0 {
		fmt.Fprintf(w, "The daemon of %s started in that period, and has no earlier requests.\n", someNodes(r.StartedLater))
	}
}

func someNodes(names []string) string {
	const maxNames = 10
	list := printable.Line(strings.Join(names[:min(len(names), maxNames)], ", "))
	switch {
	case len(names) == 0:
		return "no node"
	case len(names) == 1:
		return "node " + list
	case len(names) > maxNames:
		return fmt.Sprintf("nodes %s and %d more", list, len(names)-maxNames)
	}
	return "nodes " + list
}
