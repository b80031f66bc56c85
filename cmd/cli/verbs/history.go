package verbs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/redact"
)

// revision is one of GET /skein/services/ID/revisions.
type revision struct {
	Number    uint64
	CreatedAt time.Time
	Author    string
	Comment   string
	Note      string
	Current   bool
	Changes   []revisionChange
	Spec      json.RawMessage `json:",omitempty"`
}

type revisionChange struct{ Path, Old, New string }

// HistoryCommand is `skein service history`: who changed a service, when and what.
func HistoryCommand(d daemon.Client) *cobra.Command {
	var o *output.Options
	var diff string
	var limit int
	var show bool
	cmd := &cobra.Command{
		Use:   "history [OPTIONS] SERVICE",
		Short: "Show the revisions of a service: who changed what, and when",
		Example: "  skein service history web\n  skein service history web --diff 3 5\n  skein service history web --format json\n" +
			"  skein service rollback --to 3 web",
		Args: cobra.RangeArgs(1, 2), ValidArgsFunction: d.CompleteSpecs("/services"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if diff != "" {
				if err := cmp.Or(onlyFlags(cmd, "diff", "format", "last", redact.Query), checkFormat(o.Format)); err != nil {
					return err
				}
				return showDiff(d, cmd, args, diff, o.Format, show)
			}
			if len(args) != 1 {
				return fmt.Errorf("%q takes one service; a second number belongs to --diff", cmd.CommandPath())
			}
			revisions := []revision{}
			path := revisionsPath(args[0], show) + fmt.Sprint("limit=", limit)
			if err := d.Get(cmd, path, &revisions); err != nil {
				return err
			}
			return revisionTable.Print(cmd.OutOrStdout(), o, revisions)
		},
	}
	o = output.ListFlags(cmd)
	cmd.Flags().StringVar(&diff, "diff", "", "Show what changed from revision N to M (\"--diff N M\"), or from the one before N (\"--diff N\")")
	cmd.Flags().IntVarP(&limit, "last", "n", 0, "Show so many of the newest revisions (0: as many as one answer holds)")
	output.CredentialsFlag(cmd, &show)
	return cmd
}

// revisionsPath ends where the next parameter begins.
func revisionsPath(service string, showCredentials bool) string {
	path := "/skein/services/" + url.PathEscape(service) + "/revisions?"
	if showCredentials {
		path += redact.Query + "&"
	}
	return path
}

// showDiff shows what changed between two revisions. The second number is the last argument, or stands behind "..".
func showDiff(d daemon.Client, cmd *cobra.Command, args []string, diff, format string, show bool) error {
	from, to, both := strings.Cut(diff, "..")
	if len(args) == 2 {
		if both {
			return fmt.Errorf("--diff names more than two revisions")
		}
		to, both = args[1], true
	}
	numbers := []uint64{}
	for _, text := range []string{from, to} {
		if text == "" && !both {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n == 0 {
			return fmt.Errorf("invalid revision %q in --diff: want a number, as %q lists them", text, "service history")
		}
		numbers = append(numbers, n)
	}
	path := revisionsPath(args[0], show) + "number="
	if !both {
		var one []revision
		if err := d.Get(cmd, path+fmt.Sprint(numbers[0]), &one); err != nil {
			return err
		}
		return printChanges(cmd.OutOrStdout(), format, one[0].Changes)
	}
	var pair []struct {
		revision
		FromOther []revisionChange
	}
	if err := d.Get(cmd, fmt.Sprintf("%s%d,%d", path, numbers[0], numbers[1]), &pair); err != nil {
		return err
	}

	changes := []revisionChange{}
	for _, r := range pair {
		if r.Number == numbers[1] {
			changes = append(changes, r.FromOther...)
		}
	}
	return printChanges(cmd.OutOrStdout(), format, changes)
}

var revisionTable = output.Table[revision]{
	Header: []string{"REVISION", "CREATED", "AUTHOR", "CHANGES", "COMMENT"},
	Row: func(r revision) []string {
		number := fmt.Sprint(r.Number)
		if r.Current {
			number += " *"
		}
		comment := r.Comment
		if r.Note != "" {
			comment = strings.TrimSpace(comment + " (" + r.Note + ")")
		}
		return []string{number, r.CreatedAt.Local().Format(time.DateTime), r.Author, summary(r.Changes), comment}
	},
	ID: func(r revision) string { return fmt.Sprint(r.Number) },
}

// summary is what a line has room for.
func summary(changes []revisionChange) string {
	const shown, width = 2, 40
	var parts []string
	for i, c := range changes {
		if i == shown {
			parts = append(parts, fmt.Sprintf("and %d more", len(changes)-shown))
			break
		}
		name := c.Path[strings.LastIndexByte(c.Path, '.')+1:]
		parts = append(parts, fmt.Sprintf("%s %s → %s", name, shorten(c.Old, width), shorten(c.New, width)))
	}
	return strings.Join(parts, ", ")
}

func shorten(s string, n int) string { return runewidth.Truncate(cmp.Or(s, "-"), n, "…") }

func printChanges(w io.Writer, format string, changes []revisionChange) error {
	if format == "json" {
		return json.NewEncoder(w).Encode(changes)
	}
	for _, c := range changes {
		fmt.Fprintln(w, printable.Line(c.Path))
		if c.Old != "" {
			fmt.Fprintln(w, "  - "+printable.Line(c.Old))
		}
		if c.New != "" {
			fmt.Fprintln(w, "  + "+printable.Line(c.New))
		}
	}
	return nil
}

// AddRollbackTo lets docker's `service rollback` return to any revision.
func AddRollbackTo(d daemon.Client, c *cobra.Command) {
	to := c.Flags().Uint64("to", 0, "Return to this revision, of those that \"service history\" lists, instead of the previous one")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *to == 0 {
			if cmd.Flags().Changed("to") {
				return fmt.Errorf("invalid revision 0 in --to: the first one is 1")
			}
			return run(cmd, args)
		}
		path := "/skein/services/" + url.PathEscape(args[0]) + "/rollback"
		var reply struct{ Warnings []string }
		if err := d.Ask(cmd, http.MethodPost, path, struct{ To uint64 }{*to}, &reply); err != nil {
			return err
		}
		for _, warning := range reply.Warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), printable.Line(warning))
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), args[0])
		return err
	}
}
