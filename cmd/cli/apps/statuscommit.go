package apps

import (
	"fmt"
	"net/url"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// maxCommitLine is the width of the line that names a commit, in columns.
const maxCommitLine = 80

// printCommit names the commit that a stack runs, if it has one.
func printCommit(d daemon.Client, cmd *cobra.Command, stack string) {
	var state project.Stack
	_ = d.Get(cmd, "/skein/stacks/"+url.PathEscape(stack), &state) // The app's health matters more, so it is shown in any case.

	if commit := state.Commit; commit.ID != "" {
		line := fmt.Sprintf("Live commit: %s %s", commit.Short(), printable.Line(commit.Subject))
		printWrapped(cmd.OutOrStdout(), runewidth.Truncate(line, maxCommitLine, "…"))
	}
}
