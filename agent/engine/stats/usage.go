package stats

import "skein/agent/engine/kernel"

// Usage returns the CPU time of the container of a process, and its memory without cached files, which grow to whatever the limit is.
// Both are 0 when the process is gone.
func Usage(pid int) (cpuNanos, memoryBytes int64) {
	return groups(kernel.Groups(pid)).usage()
}

func (g groups) usage() (cpuNanos, memoryBytes int64) {
	cpu := g.number("cpuacct", "cpuacct.usage", "")
	if g["cpuacct"] == "" {
		cpu = g.table("cpu", "", "cpu.stat")["usage_usec"] * 1000
	}
	all, t := g.number("memory", "memory.usage_in_bytes", "memory.current"), g.table("memory", "memory.stat", "memory.stat")
	cached := max(t["active_file"]+t["inactive_file"], t["total_active_file"]+t["total_inactive_file"])
	return int64(cpu), int64(all - min(cached, all))
}
