// This file has what a plan says about the commit that it deploys.

package deploy

import (
	"fmt"
	"io"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

func printCommits(w io.Writer, change project.CommitChange) {
	if change.New.ID != "" {
		line := fmt.Sprintf("Commit: %s → %s %s", change.Live.Short(), change.New.Short(), change.New.Subject)
		fmt.Fprintln(w, printable.Line(strings.TrimSpace(line)))
	}
}

// olderCommitNotices is for whoever repeats an old job of CI, or has not pulled. It is no refusal, since some teams roll back that way.
func olderCommitNotices(change project.CommitChange) []project.PlanNotice {
	if !change.IsOlder {
		return nil
	}

	text := fmt.Sprintf("commit %s is older than the live commit %s %q, so this deploy takes the later changes back",
		change.New.Short(), change.Live.Short(), change.Live.Subject)
	return []project.PlanNotice{{Severity: project.Warns, Text: text}}
}
