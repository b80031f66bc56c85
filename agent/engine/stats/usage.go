package stats

import "skein/agent/engine/kernel"

// Meter measures the container of a process again and again. Finding its cgroups takes half as long as reading them.
type Meter struct{ groups groups }

// NewMeter finds the cgroups of a process. ok is false if it is gone.
func NewMeter(pid int) (m Meter, ok bool) {
	all := kernel.Groups(pid)
	return Meter{groups{"": all[""], "cpu": all["cpu"], "cpuacct": all["cpuacct"], "memory": all["memory"]}}, all != nil
}

// Usage returns the container's CPU time, and its memory without cached files, which grow to whatever the limit is. Both are 0 when the
// container is gone.
func (m Meter) Usage() (cpuNanos, memoryBytes int64) { return m.groups.usage() }

func (g groups) usage() (cpuNanos, memoryBytes int64) {
	cpu := g.number("cpuacct", "cpuacct.usage", "")
	if g["cpuacct"] == "" {
		cpu = g.table("cpu", "", "cpu.stat")["usage_usec"] * 1000
	}
	all, t := g.number("memory", "memory.usage_in_bytes", "memory.current"), g.table("memory", "memory.stat", "memory.stat")
	cached := max(t["active_file"]+t["inactive_file"], t["total_active_file"]+t["total_inactive_file"])
	return int64(cpu), int64(all - min(cached, all))
}
