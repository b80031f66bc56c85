package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/series"
	"skein/runtime/backoff"
)

const (
	historyRefresh = 3 * time.Second
	chartWidth     = 20
)

type historyTop struct {
	daemon daemon.Client
	output *output.Options
	by     string
	since  time.Duration
}

// AddTopHistory adds the views from the leader's history to a top that has --service, --sort and --no-stream.
func AddTopHistory(cmd *cobra.Command, d daemon.Client) {
	t := &historyTop{daemon: d, output: output.ListFlags(cmd)}
	cmd.Flags().StringVar(&t.by, "by", series.Task, "Show a row for each task, service, stack or node, or one for the cluster")
	cmd.Flags().DurationVar(&t.since, "since", 15*time.Minute, "Length of the history of services, stacks, nodes and the cluster, at most 6h")
	kinds := []string{series.Task, series.Service, series.Stack, series.Node, series.Cluster}
	_ = cmd.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(kinds, cobra.ShellCompDirectiveNoFileComp))
	plain := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch given := cmd.Flags().Changed; {
		case !slices.ContainsFunc([]string{"by", "since", "format", "quiet", "filter"}, given):
			return plain(cmd, args)
		case len(args) > 0:
			return errors.New("--by, --since, --format, --quiet and --filter are for the whole cluster: name no container")
		case !slices.Contains(kinds, t.by):
			return fmt.Errorf("--by %q: want task, service, stack, node or cluster", t.by)
		case given("since") && t.by == series.Task:
			return errors.New("tasks have no history: use --since with --by service, stack, node or cluster")
		case given("service") && t.by != series.Task && t.by != series.Service:
			return errors.New("--service is for --by task and --by service")
		}
		return t.run(cmd)
	}
}

// run redraws a table on a terminal, and prints anything else once.
func (t *historyTop) run(cmd *cobra.Command) error {
	docker, err := t.daemon.Docker(cmd)
	if err != nil {
		return err
	}
	service, _ := cmd.Flags().GetString("service")
	once, _ := cmd.Flags().GetBool("no-stream")
	order := topOrder(cmd.Flags().Lookup("sort").Value.String())

	for {
		list, err := t.read(cmd, service)
		if err != nil {
			return err
		}
		sortSeries(list, order)

		s := screenOf(docker.Out(), once)
		if err := t.print(docker.Out(), s, list); err != nil || !s.isRedrawn() || !t.output.IsTable() {
			return err
		}
		if err := backoff.Sleep(cmd.Context(), historyRefresh); err != nil {
			return err
		}
	}
}

func (t *historyTop) read(cmd *cobra.Command, service string) (list []series.Series, _ error) {
	query := url.Values{"kind": {t.by}, "ref": {service}, "since": {t.since.String()}}
	err := t.daemon.Get(cmd, "/skein/series?"+query.Encode(), &list)
	if err == nil && service != "" && len(list) == 0 {
		return nil, fmt.Errorf("service %q is unknown or runs no task: see \"skein service ls\"", service)
	}
	return list, err
}

// sortSeries takes the leader's order, which is by CPU.
func sortSeries(list []series.Series, order topOrder) {
	if order == byMemory {
		slices.SortStableFunc(list, func(a, b series.Series) int { return cmp.Compare(b.Newest().MemoryBytes, a.Newest().MemoryBytes) })
	}
}

func (t *historyTop) print(w io.Writer, s screen, list []series.Series) error {
	table := t.table()
	if !s.isTerminal() || !t.output.IsTable() {
		return table.Print(w, t.output, list)
	}

	// Filters go by the whole table, whatever the terminal has room for.
	list, err := table.Filter(t.output, list)
	if err != nil {
		return err
	}

	var notes []note
	for _, item := range list {
		if item.Problem != "" {
			notes = append(notes, note{about: item.Name, text: item.Problem})
		}
	}

	if t.by == series.Node {
		return draw(w, s, nodeLayouts(t.since), list, notes)
	}
	table.Unprinted = 1 // the column of the notes
	return draw(w, s, []output.Table[series.Series]{table}, list, notes)
}

// table has all columns. Scripts read them by position, so new ones go to the end.
func (t *historyTop) table() output.Table[series.Series] {
	table := output.Table[series.Series]{Row: t.row, ID: func(s series.Series) string { return s.ID }}
	switch t.by {
	case series.Task:
		table.Header = []string{"NAME", "NODE", "CPU", "MEMORY", "NOTE"}
		table.DropOrder = []string{"NODE"}
	case series.Service, series.Stack:
		table.Header = []string{"NAME", "TASKS", "CPU", "MEMORY", "REQUESTS", "ERRORS", "P95", "CPU HISTORY", "NOTE"}
		table.DropOrder = []string{"CPU HISTORY", "P95", "ERRORS", "REQUESTS", "TASKS"}
	default:
		table.Header = []string{"NAME", "TASKS", "CPU", "MEMORY", "DISK", "CPU HISTORY", "NOTE"}
		table.DropOrder = []string{"CPU HISTORY", "TASKS", "DISK", "NAME"}
	}

	if t.by == series.Node {
		table.Header = append(table.Header, machineHeader...)
		table.Row = func(s series.Series) []string { return append(t.row(s), machineCells(s)...) }
	}
	return table
}

func (t *historyTop) row(s series.Series) []string {
	p := s.Newest()
	tasks, cpu, memory, history := strconv.Itoa(p.Tasks), fmt.Sprintf("%.1f%%", 100*p.CPUs), printable.Bytes(p.MemoryBytes), chart(s.Points, t.since)
	switch t.by {
	case series.Task:
		return []string{s.Name, s.Node, cpu, memory, s.Problem}
	case series.Service, series.Stack:
		p95 := printable.Duration(time.Duration(p.P95Seconds * float64(time.Second)))
		return []string{s.Name, tasks, cpu, memory, fmt.Sprintf("%.1f/s", p.RequestsPerSecond), fmt.Sprintf("%.1f/s", p.ErrorsPerSecond), p95, history, s.Problem}
	}
	disk := printable.Bytes(p.DiskBytes) + " / " + printable.Bytes(p.TotalDiskBytes)
	return []string{s.Name, tasks, fmt.Sprintf("%s / %.0f%%", cpu, 100*p.TotalCPUs), memory + " / " + printable.Bytes(p.TotalMemoryBytes), disk, history, s.Problem}
}

// chart draws the peaks of CPU use over the period that ends with the last point. A point covers the time since the one before.
func chart(points []series.Point, period time.Duration) string {
	peak := 0.05 // so that the noise of an idle task stays flat
	for _, p := range points {
		peak = max(peak, p.CPUs)
	}
	cells := slices.Repeat([]rune{' '}, chartWidth)
	column := func(i int) int {
		age := points[len(points)-1].Time.Sub(points[i].Time)
		return chartWidth - 1 - min(max(int(age/max(period/chartWidth, 1)), 0), chartWidth-1)
	}
	for i, p := range points {
		for c := min(column(max(i-1, 0))+1, column(i)); c <= column(i); c++ {
			cells[c] = max(cells[c], '▁'+rune(math.Round(('█'-'▁')*p.CPUs/peak)))
		}
	}
	return string(cells)
}
