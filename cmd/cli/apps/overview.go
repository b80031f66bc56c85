// This file prints "status" without a name: the trouble of machines, the table, and then what the machines do not explain.

package apps

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/health"
)

func printOverview(cmd *cobra.Command, o *output.Options, apps []app, all causes) error {
	apps, err := appTable.Filter(o, apps)
	if err != nil {
		return err
	}
	out, errOut := cmd.OutOrStdout(), cmd.ErrOrStderr()

	warnOfMachines(errOut, all)
	if err := printFitted(out, o, appTable, apps, app.mainAddress); err != nil {
		return err
	}

	var shown []service
	for _, a := range apps {
		shown = append(shown, a.Services...)
	}
	printRemarks(out, apps, shown)
	printUpdates(out, apps, shown)
	printStopWaits(out, shown)
	printClosedPorts(out, shown)
	printBlamedCrashes(out, shown, all)
	printReasons(out, withUnexplainedReasons(shown, all))
	warnOfOtherConditions(errOut, all)

	for _, a := range apps {
		if slices.ContainsFunc(a.Conditions, func(c health.Condition) bool { return all.nodeBehind(c) != "" }) {
			fmt.Fprintln(out)
			printWrapped(out, "For an app's details and what to do, run: skein why "+a.Name)
			break
		}
	}
	return nil
}

// warnOfMachines prints the conditions of each node with their effects, and then those of the cluster.
func warnOfMachines(w io.Writer, all causes) {
	var nodes, cluster []string
	for _, c := range all.conditions {
		switch c.ObjectType {
		case "node":
			nodes = append(nodes, c.Subject())
		case "cluster":
			cluster = append(cluster, c.Subject())
		}
	}

	subjects := distinct(slices.Concat(nodes, cluster))
	for _, subject := range subjects {
		for _, c := range all.bySubject[subject] {
			printWrapped(w, "warning: "+c.Text)
		}
		printEffects(w, subject, all)
	}
	if len(subjects) > 0 {
		fmt.Fprintln(w)
	}
}

func printEffects(w io.Writer, node string, all causes) {
	var apps, backups []string
	for _, c := range all.conditions {
		if all.nodeBehind(c) != node {
			continue
		}

		switch {
		case c.ObjectType == "service":
			apps = append(apps, cmp.Or(c.Stack, c.Object))
		case c.Code == health.Backup: // It may have failed before the node did, so it is not left unsaid.
			backups = append(backups, c.Object)
		}
	}
	volumes, standbys := all.dataOn(node)

	printNames(w, "  Affected apps: ", apps)
	printNames(w, "  Data on it: ", volumes)
	printNames(w, "  Standby copies on it: ", standbys)
	printNames(w, "  Failing backups: ", backups)
}

func printNames(w io.Writer, label string, names []string) {
	if len(names) > 0 {
		slices.Sort(names)
		printWrapped(w, label+strings.Join(slices.Compact(names), ", "))
	}
}

// printBlamedCrashes gives one line to each service that crashes while a dependency waits for a dead node. The leader only presumes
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
		printShortened(w, line)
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
