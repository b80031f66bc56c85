package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// StackCommands returns the verbs that Skein adds to stack.
func StackCommands(c daemon.Client) []*cobra.Command {
	all := []*cobra.Command{
		historyCommand(c), diffCommand(c), RollbackCommand(c), stopCommand(c), startCommand(c),
		lockCommand(c, "lock", "Refuse deploys and the removal of a stack until it is unlocked"), lockCommand(c, "unlock", "Allow deploys of a locked stack again"),
	}
	for _, cmd := range all {
		cmd.ValidArgsFunction = completeStacks(c)
	}
	return all
}

func historyCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "history [OPTIONS] STACK", Short: "List the revisions of a stack, with the result of each deploy", Args: cobra.ExactArgs(1)}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		list, err := newRun(c, cmd).history(args[0], o.IsTable()) // Programs expect a revision in each entry.
		if err != nil {
			return err
		}
		if err := historyTable(list).Print(cmd.OutOrStdout(), o, list); err != nil || !o.IsTable() {
			return err
		}
		var s project.Stack
		if err = c.Get(cmd, "/skein/stacks/"+url.PathEscape(args[0]), &s); s.Lock != nil {
			line := fmt.Sprintf("Locked by %s %s: %s", s.Lock.Author, printable.Time(s.Lock.Time), s.Lock.Message)
			fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", printable.Line(strings.TrimSuffix(line, ": ")))
		}
		return err
	}
	return cmd
}

// historyTable has the column COMMIT only if one of the deploys has a commit.
func historyTable(list []project.Deploy) output.Table[project.Deploy] {
	hasCommits := slices.ContainsFunc(list, func(d project.Deploy) bool { return d.Commit.ID != "" })
	withCommit := func(row []string, commit string) []string {
		if !hasCommits {
			return row
		}
		return slices.Insert(row, len(row)-1, commit) // The comment stays last, since it can be long.
	}

	return output.Table[project.Deploy]{
		Header:  withCommit(append([]string{"REVISION"}, deployTable.Header[2:]...), "COMMIT"),
		Aliases: deployTable.Aliases,
		Row: func(d project.Deploy) []string {
			revision := fmt.Sprint(d.Revision)
			if d.Revision == 0 { // a rotation, or a change of variables that needed no deploy
				revision = "-"
			}
			commit := runewidth.Truncate(strings.TrimSpace(d.Commit.Short()+" "+d.Commit.Subject), maxCommitCell, "…")
			return withCommit(append([]string{revision}, cells(d)...), commit)
		},
	}
}

// maxCommitCell is the width of a commit with its subject in a table.
const maxCommitCell = 40

func diffCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "diff [OPTIONS] STACK [[FROM] TO]", Short: "Show what changed between two revisions of a stack", Args: cobra.RangeArgs(1, 3),
		Long:    "Show what changed between two revisions of a stack. By default, show what the newest revision changed.",
		Example: "  skein stack diff shop\n  skein stack diff shop 3 5",
	}
	r := newRun(c, cmd).withCredentialsFlag()
	cmd.Flags().StringVar(&r.format, "format", "table", "Format of the result: table, json or a Go template")
	from := cmd.Flags().String("from", "", "Revision to start from (default: the one before TO)")
	to := cmd.Flags().String("to", "", "Revision to end at (default: the newest)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 1 && *from+*to != "":
			return errors.New("name the revisions by arguments or by --from and --to, not both")
		case len(args) == 3:
			*from, *to = args[1], args[2]
		case len(args) == 2:
			*to = args[1]
		}
		query := url.Values{}
		for key, text := range map[string]string{"from": *from, "to": *to} {
			if n, err := strconv.ParseUint(text, 10, 64); err == nil && n > 0 {
				query.Set(key, text)
			} else if text != "" {
				return fmt.Errorf("invalid revision %q: want a number, as \"skein stack history\" lists them", text)
			}
		}
		var changes []project.Change
		if err := c.Get(cmd, r.shown(stackPath(args[0], "diff?"+query.Encode())), &changes); err != nil {
			return err
		}
		if printChanges(output.Wrapped(r.log()), changes); len(changes) == 0 {
			fmt.Fprintln(r.log(), "No changes.")
		}
		return r.result(append([]project.Change{}, changes...), "")
	}
	return cmd
}

func lockCommand(c daemon.Client, verb, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " STACK", Short: short, Args: cobra.ExactArgs(1)}
	var lock project.Lock
	if verb == "lock" {
		cmd.Flags().StringVarP(&lock.Message, "message", "m", "", "Reason to show to anyone who tries to deploy")
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := c.Ask(cmd, http.MethodPost, stackPath(args[0], verb), lock, nil)
		if err == nil {
			_, err = fmt.Fprintln(cmd.OutOrStdout(), args[0])
		}
		return err
	}
	return cmd
}
