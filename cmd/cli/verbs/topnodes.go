// This file has the table of machines, which is "top --by node".

package verbs

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/series"
)

// machineHeader has the columns that a pipe gets after those which nodes share with the cluster.
var machineHeader = []string{"AVAILABLE MEMORY", "RESERVED MEMORY", "RESERVED CPU", "LABELS", "STOPS IF LOST"}

func machineCells(s series.Series) []string {
	available, reservedMemory, reservedCPU := roomCells(s.Newest(), printable.Bytes[int64])
	return []string{available, reservedMemory, reservedCPU, labelsCell(s, math.MaxInt), stopsCell(s, math.MaxInt)}
}

// nodeLayouts returns the table for a terminal, with ever shorter lists.
func nodeLayouts(since time.Duration) (layouts []output.Table[series.Series]) {
	for _, listLimit := range []int{8, 4, 3, 2, 1} {
		layouts = append(layouts, output.Table[series.Series]{
			Header:    []string{"NAME", "TASKS", "CPU", "RESERVED CPU", "MEMORY", "RESERVED", "AVAILABLE", "DISK", "CPU HISTORY", "LABELS", "STOPS IF LOST"},
			DropOrder: []string{"CPU HISTORY", "RESERVED CPU", "LABELS", "TASKS", "RESERVED", "DISK", "CPU", "MEMORY", "AVAILABLE"},
			Row:       func(s series.Series) []string { return compactNodeCells(s, since, listLimit) },
		})
	}
	return layouts
}

func compactNodeCells(s series.Series, since time.Duration, listLimit int) []string {
	p := s.Newest()
	tasks, cpu, memory, disk, history := noValue, noValue, noValue, noValue, noValue

	hasAnswered := s.Problem == "" || p.TotalDiskBytes > 0
	if hasAnswered || p.Tasks > 0 {
		tasks = strconv.Itoa(p.Tasks)
	}
	if hasAnswered {
		cpu = percentOfCore(p.CPUs) + "/" + percentOfCore(p.TotalCPUs)
		memory = compactBytes(p.MemoryBytes) + "/" + compactBytes(p.TotalMemoryBytes)
		history = chart(s.Points, since)
	}
	if p.TotalDiskBytes > 0 {
		disk = fmt.Sprintf("%d%%", 100*p.DiskBytes/p.TotalDiskBytes)
	}

	available, reservedMemory, reservedCPU := roomCells(p, compactBytes)
	return []string{s.Name, tasks, cpu, reservedCPU, memory, reservedMemory, available, disk, history, labelsCell(s, listLimit), stopsCell(s, listLimit)}
}

func roomCells(p series.Point, size func(int64) string) (available, reservedMemory, reservedCPU string) {
	available, reservedMemory, reservedCPU = noValue, noValue, noValue
	if p.AvailableMemoryBytes > 0 {
		available = size(p.AvailableMemoryBytes)
	}
	if p.HasReservations() {
		reservedMemory = size(p.ReservedMemoryBytes)
		reservedCPU = percentOfCore(p.ReservedCPUs)
	}
	return available, reservedMemory, reservedCPU
}

func labelsCell(s series.Series, limit int) string {
	var labels []string
	for _, key := range slices.Sorted(maps.Keys(s.Labels)) {
		labels = append(labels, key+"="+s.Labels[key])
	}
	if len(labels) == 0 {
		return noValue
	}
	return shortList(labels, limit)
}

func stopsCell(s series.Series, limit int) string {
	if s.StopsEverything() {
		return "everything"
	}

	// The brackets tell it from a service of that name. It comes first, since without a leader nothing moves.
	var stops []string
	if s.NeededForQuorum {
		stops = append(stops, "(quorum)")
	}
	for _, stop := range s.Stops {
		name := stop.Name()
		if stop.Uncertain {
			name += "?"
		}
		stops = append(stops, name)
	}

	switch {
	case len(stops) > 0:
		return shortList(stops, limit)
	case s.Newest().AvailableMemoryBytes > 0:
		return "nothing"
	}
	return noValue // The node is lost already.
}

func percentOfCore(cpus float64) string { return fmt.Sprintf("%.0f%%", 100*cpus) }

// compactBytes has at most three digits and one letter, like "df -h".
func compactBytes(n int64) string {
	const units = "BKMGTPE"

	size, unit := float64(n), 0
	for size >= 999.5 {
		size /= 1024
		unit++
	}

	if unit > 0 && size < 99.95 {
		return fmt.Sprintf("%.1f%c", size, units[unit])
	}
	return fmt.Sprintf("%.0f%c", size, units[unit])
}
