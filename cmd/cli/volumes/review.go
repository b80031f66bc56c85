package volumes

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// review prints what a failover, a move or a removal would do. On a terminal it asks before anything is lost, unless the person has decided.
func review(d daemon.Client, cmd *cobra.Command, request volume.PlanRequest, decided bool) error {
	var plan volume.Plan
	if err := d.Ask(cmd, http.MethodPost, endpoint.PlanVolume.Path, request, &plan); err != nil {
		// A missing plan must not stand in the way of a failover. The action reports what else is wrong.
		return cmd.Context().Err()
	}
	printPlan(cmd.ErrOrStderr(), plan)
	if !plan.Risky() || decided {
		return nil
	}
	_, err := askOnTerminal(d, cmd)
	return err
}

// reviewRestore prints what a restore would do, and asks on a terminal. It returns the plans, and the files of the backups that a person has
// agreed to.
func reviewRestore(d daemon.Client, cmd *cobra.Command, request backup.Restore, decided bool) (plans []volume.Plan, confirmed []string, _ error) {
	if err := d.Ask(cmd, http.MethodPost, endpoint.PlanRestore.Path, request, &plans); err != nil {
		return nil, nil, err
	}
	for _, plan := range plans {
		printPlan(cmd.ErrOrStderr(), plan)
		if plan.Point != nil {
			confirmed = append(confirmed, plan.Point.Files()...)
		}
	}
	if decided || !slices.ContainsFunc(plans, volume.Plan.Risky) {
		return plans, nil, nil
	}
	if asked, err := askOnTerminal(d, cmd); !asked || err != nil {
		return plans, nil, err
	}
	return plans, confirmed, nil
}

// askOnTerminal fails if a person says no. A script is not asked.
func askOnTerminal(d daemon.Client, cmd *cobra.Command) (asked bool, _ error) {
	docker, err := d.Docker(cmd)
	if err != nil || !docker.In().IsTerminal() {
		return false, err
	}
	yes, err := output.Confirm(cmd, "Continue?")
	if err == nil && !yes {
		err = errors.New("nothing was changed")
	}
	return true, err
}

// maxDiverged bounds the lines of a plan, since each restore leaves spares.
const maxDiverged = 3

var planVerbs = map[volume.Action]string{volume.Restore: "Restore from", volume.FailOver: "Fail over to", volume.Move: "Move", volume.Remove: "Remove"}

// printPlan prints nothing of an action that is refused or skipped, whose outcome says why.
func printPlan(w io.Writer, plan volume.Plan) {
	if plan.Point == nil || plan.Refusal != "" || plan.Skipped != "" {
		return
	}
	var lines []string
	if plan.Room > 0 {
		lines = append(lines, "room:    "+printable.Bytes(plan.Room))
	}
	if plan.Loss != "" {
		lines = append(lines, "loss:    "+plan.Loss)
	}
	for _, p := range plan.Newer {
		lines = append(lines, "newer:   "+p.String())
		for _, way := range waysTo(p, plan.Action) {
			lines = append(lines, "         "+way)
		}
	}
	for _, p := range plan.Diverged[:min(len(plan.Diverged), maxDiverged)] {
		lines = append(lines, "other:   different data is in "+p.String())
	}
	if more := len(plan.Diverged) - maxDiverged; more > 0 {
		lines = append(lines, fmt.Sprintf(`other:   %d more, see "skein volume history"`, more))
	}
	for _, note := range plan.Notes {
		lines = append(lines, "note:    "+note)
	}
	if lines == nil {
		return
	}
	subject := strings.Join(plan.Volumes, ", ")
	if plan.Source != "" {
		subject = strings.Join(plan.Point.Names(), ", ") + " into " + subject
	}

	w = output.Wrapped(w)
	fmt.Fprintln(w, printable.Line(fmt.Sprintf("%s %s (%s):", planVerbs[plan.Action], plan.Point, subject)))
	for _, line := range lines {
		fmt.Fprintln(w, "  "+printable.Line(line))
	}
}

// waysTo says how to get at a newer standby copy instead of an action, and after it.
func waysTo(p volume.Point, action volume.Action) []string {
	if p.Kind != volume.StandbyPoint {
		return nil
	}
	name := p.Members[0].Name
	ways := []string{fmt.Sprintf(`to start on it, run "skein volume failover %s" instead of this command`, shellquote.Word(name))}
	if action == volume.Restore {
		// Another round may come first, so the time in the name is not known yet.
		ways = append(ways, fmt.Sprintf("after the restore no failover reaches it: it stays on that node as the spare %s.standby-TIME", name))
	}
	return ways
}
