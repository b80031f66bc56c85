// This file prints "status" without a name: the table of apps, the trouble of machines, and what the machines do not explain.

package apps

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/health"
)

// printPipedOverview keeps the tables, the order and the streams that scripts were written against.
func printPipedOverview(cmd *cobra.Command, o *output.Options, apps []app, all causes) error {
	apps, err := appTable.Filter(o, apps)
	if err != nil {
		return err
	}
	out, errOut := cmd.OutOrStdout(), cmd.ErrOrStderr()

	warnOfMachines(errOut, all)
	if err := printFitted(out, o, appTable, apps, app.mainAddress); err != nil {
		return err
	}
	printCausesOfApps(out, errOut, apps, all)

	if hint := detailsHint(apps, all); hint != "" {
		fmt.Fprintln(out)
		printWrapped(out, hint)
	}
	return nil
}

// printTerminalOverview ends with what matters most, the trouble of machines and the totals, because the beginning may scroll away.
func printTerminalOverview(cmd *cobra.Command, o *output.Options, apps []app, all causes, nodes []swarm.Node) error {
	shown, err := appTable.Filter(o, apps)
	if err != nil {
		return err
	}
	out, errOut := cmd.OutOrStdout(), cmd.ErrOrStderr()

	sortWorstFirst(shown)
	if err := printAppRows(out, shown); err != nil {
		return err
	}
	printCausesOfApps(out, errOut, shown, all)

	fmt.Fprintln(out)
	warnOfMachines(errOut, all)
	if hint := detailsHint(shown, all); hint != "" {
		printWrapped(out, hint)
	}
	printWrapped(out, describeTotals(apps, nodes))
	return nil
}

// printCausesOfApps prints what the machines do not explain.
func printCausesOfApps(out, errOut io.Writer, apps []app, all causes) {
	var shown []service
	for _, a := range apps {
		shown = append(shown, a.Services...)
	}

	printRemarks(out, apps, shown)
	printBlamedCrashes(out, shown, all)
	printReasons(out, withUnexplainedReasons(shown, all))
	warnOfOtherConditions(errOut, all)
}

// detailsHint names an app whose reasons were left out because a machine explains them. It is empty if there is none.
func detailsHint(apps []app, all causes) string {
	for _, a := range apps {
		if slices.ContainsFunc(a.Conditions, func(c health.Condition) bool { return all.nodeBehind(c) != "" }) {
			return "For an app's details and what to do, run: skein why " + a.Name
		}
	}
	return ""
}

// printBlamedCrashes quotes each service that crashes while a dependency waits for a dead node. The leader only presumes
// that this is why, and the log may tell otherwise.
func printBlamedCrashes(w io.Writer, services []service, all causes) {
	var lines []string
	for _, s := range services {
		for _, r := range s.Reasons {
			if r.Code == health.CrashLoop && all.nodeBehindReason(s.Name, r) != "" {
				lines = append(lines, s.Name+" crashes: "+cmp.Or(r.Log, r.Text))
			}
		}
	}

	if len(lines) > 0 {
		fmt.Fprintln(w)
	}
	for _, line := range lines {
		printWrapped(w, line)
	}
}

// withUnexplainedReasons returns the services without the reasons that a node or their own crash loop explains.
func withUnexplainedReasons(services []service, all causes) []service {
	services = slices.Clone(services)
	for i, s := range services {
		services[i].Reasons = slices.DeleteFunc(slices.Clone(s.Reasons), func(r health.Reason) bool {
			followsFromCrashes := lacksTasks(r) && s.Has(health.CrashLoop)
			return followsFromCrashes || all.nodeBehindReason(s.Name, r) != ""
		})
	}
	return services
}

// warnOfOtherConditions prints the conditions that neither a machine nor a service stands for.
func warnOfOtherConditions(w io.Writer, all causes) {
	shown := map[string]bool{}
	for _, c := range all.conditions {
		if slices.Contains([]string{"service", "node", "cluster"}, c.ObjectType) {
			shown[c.Text] = true
		}
	}

	for _, c := range all.conditions {
		if !shown[c.Text] && all.nodeBehind(c) == "" {
			printWrapped(w, "warning: "+c.Text)
		}
	}
}
