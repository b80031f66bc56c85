package chaos

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"skein/cmd/dev"
)

// recoveryMargin is how much longer recovery from a partial fault may take than from the death of the same node or task.
const recoveryMargin = 15 * time.Second

// target is what the faults of some rows hit.
type target struct {
	name        string
	victim      func(context.Context, *rolloutRound) (*dev.Node, error)
	kill        partialFault
	faults      []partialFault
	probes      []probe
	hasDatabase bool
}

var (
	nodeKill    = partialFault{name: "kill", about: "the node is dead", inject: powerOff}
	replicaKill = partialFault{name: "kill", about: "a web task is killed", inject: signalReplica(syscall.SIGKILL)}
)

var targets = []target{
	{name: "leader", victim: leadingNode, kill: nodeKill, faults: partialNodeFaults, probes: allProbes},
	{name: "follower", victim: followingNode, kill: nodeKill, faults: partialNodeFaults, probes: allProbes},
	{name: "worker", victim: nodeOf(databaseService), kill: nodeKill, faults: partialNodeFaults, probes: allProbes, hasDatabase: true},
	// A published port balances connections in the kernel, which cannot see how a task answers.
	{name: "replica", victim: nodeOf(webService), kill: replicaKill, faults: replicaFaults, probes: []probe{routeProbe}},
}

func powerOff(ctx context.Context, r *rolloutRound) (func() error, error) {
	return func() error { return r.startVictim(ctx) }, r.powerOffVictim()
}

func followingNode(ctx context.Context, r *rolloutRound) (*dev.Node, error) {
	leader, err := leadingNode(ctx, r)
	followers := slices.DeleteFunc(r.managers(), func(n *dev.Node) bool { return n == leader })
	return followers[0], err
}

// tableRow is one fault on one target, and what was measured.
type tableRow struct {
	target target
	fault  partialFault
	killed *tableRow // the row to compare with; nil in that row itself

	results    map[probe]probeResult
	recovered  bool
	failedOver bool
	deployed   bool
	deployTime time.Duration
	err        error
}

func (row *tableRow) name() string { return row.target.name + "/" + row.fault.name }

// selectRows returns the rows that match one of the patterns, each after the kill of its target.
func selectRows(patterns string) ([]*tableRow, error) {
	var all []*tableRow
	for _, t := range targets {
		killed := &tableRow{target: t, fault: t.kill}
		all = append(all, killed)
		for _, fault := range t.faults {
			all = append(all, &tableRow{target: t, fault: fault, killed: killed})
		}
	}
	selected := map[*tableRow]bool{}
	for pattern := range strings.SplitSeq(patterns, ",") {
		var others []string
		for _, row := range all {
			if matches, _ := path.Match(pattern, row.name()); matches {
				selected[row] = true
				selected[row.killed] = true
			} else {
				others = append(others, row.name())
			}
		}
		if len(others) == len(all) {
			return nil, fmt.Errorf("-rows %q matches none of %s", pattern, strings.Join(others, ", "))
		}
	}
	return slices.DeleteFunc(all, func(row *tableRow) bool { return !selected[row] }), nil
}

// promisedProbes returns the probes that have to recover while the fault lasts.
func (row *tableRow) promisedProbes() []probe {
	return slices.DeleteFunc(slices.Clone(row.target.probes), func(kind probe) bool {
		return kind == databaseProbe && row.target.hasDatabase && row.fault.blocksDatabase
	})
}

// misses returns the promises that the row breaks.
func (row *tableRow) misses() (list []string) {
	if row.err != nil {
		list = append(list, row.err.Error())
	}
	if row.results == nil {
		return list
	}
	if !row.recovered {
		list = append(list, "requests kept failing")
	}
	if !row.deployed {
		list = append(list, "a good deploy did not succeed")
	}
	if row.failedOver && (row.fault.keepsLease || !row.target.hasDatabase) {
		list = append(list, "the database failed over")
	}
	if row.killed == nil || row.killed.results == nil {
		return list
	}
	for _, kind := range row.promisedProbes() {
		if longer := row.results[kind].recovery - row.killed.results[kind].recovery; longer > recoveryMargin {
			list = append(list, fmt.Sprintf("%s: recovery took %.1f s longer than after the kill", kind, longer.Seconds()))
		}
	}
	return list
}

func (row *tableRow) cells() []string {
	cells := []string{row.name()}
	for _, kind := range allProbes {
		result, measured := row.results[kind]
		cell := fmt.Sprintf("%d/%d, %.1f s", result.failed, result.sent, result.recovery.Seconds())
		if !measured {
			cell = "-"
		} else if !slices.Contains(row.promisedProbes(), kind) {
			cell = "(" + cell + ")"
		}
		cells = append(cells, cell)
	}
	if row.results == nil {
		return append(cells, "-")
	}
	verdict := "FAILED"
	if row.deployed {
		verdict = "succeeded"
	}
	return append(cells, fmt.Sprintf("%s, %.0f s", verdict, row.deployTime.Seconds()))
}

// printTable returns how many promises were broken.
func printTable(out io.Writer, rows []*tableRow) (broken int, err error) {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\nRequests failed/sent, and the time to recover. No recovery is promised for figures in parentheses.")
	fmt.Fprint(table, "fault\t")
	for _, kind := range allProbes {
		fmt.Fprintf(table, "%s\t", kind)
	}
	fmt.Fprintln(table, "good deploy")
	for _, row := range rows {
		fmt.Fprintln(table, strings.Join(row.cells(), "\t"))
	}
	for _, row := range rows {
		for _, miss := range row.misses() {
			fmt.Fprintf(table, "MISSED: %s: %s\n", row.name(), miss)
			broken++
		}
	}
	return broken, table.Flush()
}
