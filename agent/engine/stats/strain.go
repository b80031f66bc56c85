package stats

import (
	"cmp"
	"strconv"
	"strings"

	"skein/agent/engine/kernel"
	"skein/runtime/cgroup"
)

// Strain is how often a container has met its limits since its start.
type Strain struct {
	Periods, Throttled, MemoryKills, RefusedForks uint64
	Processes                                     []int
	Zombies                                       int
	ReachedMemoryLimit                            bool
}

// StrainOf reads the cgroups of a process.
func StrainOf(pid int) Strain {
	g := groups(kernel.Groups(pid))
	cpu := g.table("cpu", "cpu.stat", "cpu.stat")
	s := Strain{Periods: cpu["nr_periods"], Throttled: cpu["nr_throttled"], MemoryKills: uint64(g.meter().Kills()), RefusedForks: g.table("pids", "pids.events", "pids.events")["max"]}
	s.ReachedMemoryLimit = cgroup.ReachedMemoryLimit(cmp.Or(g["memory"], g[""]))
	for word := range strings.FieldsSeq(g.text("pids", "cgroup.procs", "cgroup.procs")) {
		n, _ := strconv.Atoi(word)
		s.Processes = append(s.Processes, n)
	}
	// A zombie counts towards the limit, and is in no list.
	s.Zombies = max(0, int(g.pids().Current)-strings.Count(strings.TrimSpace(g.text("pids", "tasks", "cgroup.threads")), "\n")-1)
	return s
}
