package verbs

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/requestspb"
	"skein/runtime/backoff"
)

const requestsPoll = time.Second

// requestFollower is `skein requests --follow`.
type requestFollower struct {
	out, notes io.Writer
	options    *output.Options
	fetch      func(cursor string) (requestspb.Result, error)

	cursor   string
	problems []string // of the last poll, so that each is printed once
	widths   []int    // of the columns; they only grow, since earlier lines cannot be aligned again
}

func (f *requestFollower) run(ctx context.Context, first requestspb.Result) error {
	printCoverage(f.notes, first)
	if err := f.show(first); err != nil {
		return err
	}

	for {
		if err := backoff.Sleep(ctx, requestsPoll); err != nil {
			return err
		}
		if err := f.poll(); err != nil {
			return err
		}
	}
}

// poll outlasts the restart of a daemon, and an election.
func (f *requestFollower) poll() error {
	result, err := f.fetch(f.cursor)
	switch {
	case err == nil:
		return f.show(result)
	case errdefs.IsCanceled(err), errdefs.IsPermissionDenied(err), errdefs.IsNotFound(err), errdefs.IsInvalidArgument(err), errdefs.IsNotImplemented(err):
		return err
	}

	f.noteProblems([]string{err.Error()})
	return nil
}

func (f *requestFollower) noteProblems(problems []string) {
	for _, problem := range problems {
		if !slices.Contains(f.problems, problem) {
			fmt.Fprintln(f.notes, "Still trying:", printable.Text(problem))
		}
	}
	if len(problems) == 0 && len(f.problems) > 0 {
		fmt.Fprintln(f.notes, "All nodes respond again.")
	}
	f.problems = problems
}

func (f *requestFollower) show(result requestspb.Result) error {
	f.cursor = result.Cursor
	f.noteProblems(result.Problems)
	if len(result.Missed) > 0 {
		fmt.Fprintf(f.notes, "Requests on %s may be missing here: they came too fast, or the daemon restarted.\n", someNodes(result.Missed))
	}

	if f.options.IsTable() {
		return f.printRows(result.Requests)
	}

	// An array would never end.
	options := *f.options
	if options.Format == "json" {
		options.Format = "{{json .}}"
	}
	return requestTable.Print(f.out, &options, result.Requests)
}

func (f *requestFollower) printRows(requests []requestspb.Request) error {
	requests, err := requestTable.Filter(f.options, requests)
	if err != nil || len(requests) == 0 {
		return err
	}

	var rows [][]string
	if f.widths == nil {
		f.widths = make([]int, len(requestTable.Header)-requestTable.Unprinted)
		rows = append(rows, requestTable.Header)
	}
	for _, r := range requests {
		rows = append(rows, requestTable.Row(r))
	}

	for _, row := range rows {
		for i := range f.widths {
			f.widths[i] = max(f.widths[i], len(row[i]))
		}
	}

	for _, row := range rows {
		var line strings.Builder
		for i, width := range f.widths {
			fmt.Fprintf(&line, "%-*s   ", width, printable.Line(row[i]))
		}
		if _, err := fmt.Fprintln(f.out, strings.TrimSpace(line.String())); err != nil {
			return err
		}
	}
	return nil
}
