// Package levels judges the samples of "soak steady": whether each figure has stayed level, or within its bound.
package levels

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	tolerance = 0.10
	// window is the number of samples whose median is a level.
	window = 11
	// allNodes stands in place of a node's name for the sum of all nodes.
	allNodes = "all"
)

// Figures are the measurements of one node, by name.
type Figures map[string]float64

// Sample is the cluster at the end of a cycle.
type Sample struct {
	Elapsed time.Duration
	Leader  string
	Nodes   map[string]Figures
}

// MappedRaftLog names the part of a daemon's private memory that is pages of the Raft log.
const MappedRaftLog = "daemon mapped Raft log MiB"

// OpenSettings names the descriptors with which an idle daemon watches the kernel's network settings.
const OpenSettings = "daemon open kernel settings"

// OldestLog names the age of the oldest log of a removed task.
const OldestLog = "oldest kept log, minutes"

// Disk names the figure for a part of the state directory.
func Disk(part string) string { return "disk " + part + " MiB" }

// bounds has the histories and caches that are not level after the first quarter, with their limits from docs/reference/limits.md.
var bounds = map[string]float64{
	Disk("audit"): 64,
	// A journal is rewritten when it has grown by 1 or 4 MiB. What it starts with is far less than 256 KiB in this run.
	Disk("cluster/agent"):      1.25,
	Disk("supervisor/journal"): 4.25,
	// Those of the node and its network, and 4 for each task of the run.
	OpenSettings: 32 + 4*4,
	// The run keeps logs for 10 minutes, and the clean-up gets two more. Their number depends on the pace of the machine.
	OldestLog:            10 + 2,
	Disk("cluster/logs"): 1024,
	// The reserve, and the log that may be written between two snapshots.
	Disk("cluster/raft"): 64 + 64,
	MappedRaftLog:        64,
}

// followPlacement has the figures that depend on where recent tasks happened to run. They are compared as sums of all nodes.
var followPlacement = []string{Disk("engine"), Disk("images"), Disk("other")}

// Verdict compares the level of a figure after the first quarter of a run with that at its end.
type Verdict struct {
	figure, node      string
	early, end, limit float64
}

func (v Verdict) exceeded() bool { return v.end > v.limit }

// Compare returns a verdict for each figure of each node.
func Compare(samples []Sample, length time.Duration) (verdicts []Verdict, err error) {
	first := slices.IndexFunc(samples, func(s Sample) bool { return s.Elapsed >= length/4 })
	if first < 0 || len(samples)-first < 2*window {
		return nil, fmt.Errorf("the comparison needs %d samples after the first quarter: raise -minutes or lower -cycle", 2*window)
	}
	last := samples[len(samples)-1]
	if last.Elapsed < length*9/10 {
		return nil, fmt.Errorf("the cluster has given no sample since minute %.0f", last.Elapsed.Minutes())
	}
	early := samples[first : first+window]
	end := samples[len(samples)-window:]
	leaderChanged := slices.ContainsFunc(slices.Concat(early, end), func(s Sample) bool { return s.Leader != last.Leader })

	for _, figure := range last.figureNames() {
		bound, isBounded := bounds[figure]
		nodes := last.nodeNames()
		// A node holds more while it leads, so after an election only the sums can be compared.
		if !isBounded && (leaderChanged || slices.Contains(followPlacement, figure)) {
			nodes = []string{allNodes}
		}
		for _, node := range nodes {
			v := Verdict{figure: figure, node: node, early: median(early, node, figure), end: median(end, node, figure), limit: bound}
			if !isBounded {
				v.limit = v.early * (1 + tolerance)
			}
			verdicts = append(verdicts, v)
		}
	}
	return verdicts, nil
}

func median(samples []Sample, node, figure string) float64 {
	values := make([]float64, len(samples))
	for i, s := range samples {
		for name, measured := range s.Nodes {
			if node == name || node == allNodes {
				values[i] += measured[figure]
			}
		}
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func (s Sample) nodeNames() []string { return slices.Sorted(maps.Keys(s.Nodes)) }

// figureNames lists the figures that any node has. Only a node that builds has a build cache.
func (s Sample) figureNames() []string {
	all := Figures{}
	for _, measured := range s.Nodes {
		maps.Copy(all, measured)
	}
	return slices.Sorted(maps.Keys(all))
}
