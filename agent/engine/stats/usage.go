package stats

import (
	"bytes"
	"path"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/agent/engine/kernel"
)

// Meter measures the container of a process again and again. Finding its cgroups takes half as long as reading them.
type Meter struct {
	cpu, memory, memoryStat, kills string // files
	cpuV1                          bool
}

// NewMeter finds the cgroups of a process. ok is false if it is gone.
func NewMeter(pid int) (m Meter, ok bool) {
	all := kernel.Groups(pid)
	return groups(all).meter(), all != nil
}

func (g groups) meter() Meter {
	return Meter{
		cpu:        g.file("cpuacct", "cpuacct.usage", "cpu.stat"),
		memory:     g.file("memory", "memory.usage_in_bytes", "memory.current"),
		memoryStat: g.file("memory", "memory.stat", "memory.stat"),
		kills:      g.file("memory", "memory.oom_control", "memory.events"),
		cpuV1:      g["cpuacct"] != "",
	}
}

// file is the path of a controller's file, or else of one in the tree of version 2. It is empty if there is neither.
func (g groups) file(controller, v1, v2 string) string {
	dir, file := g[controller], v1
	if dir == "" {
		dir, file = g[""], v2
	}
	if dir == "" || file == "" {
		return ""
	}
	return path.Join(dir, file)
}

// Usage returns the container's CPU time, and its memory without cached files, which grow to whatever the limit is. Both are 0 when the
// container is gone.
func (m Meter) Usage() (cpuNanos, memoryBytes int64) {
	var buf [8 << 10]byte // four times memory.stat
	if cpu := readOnce(m.cpu, buf[:]); m.cpuV1 {
		cpuNanos = valueOf(cpu, "")
	} else {
		cpuNanos = valueOf(cpu, "usage_usec ") * 1000
	}
	all, stat := valueOf(readOnce(m.memory, buf[:]), ""), readOnce(m.memoryStat, buf[:])
	cached := valueOf(stat, "active_file ") + valueOf(stat, "inactive_file ")
	cached = max(cached, valueOf(stat, "total_active_file ")+valueOf(stat, "total_inactive_file ")) // version 1 names those of subgroups so
	return cpuNanos, all - min(cached, all)
}

// Kills is how many of the container's processes the kernel has killed for lack of memory.
func (m Meter) Kills() int64 {
	var buf [512]byte
	return valueOf(readOnce(m.kills, buf[:]), "oom_kill ")
}

// readOnce reads a file that the kernel hands out in one piece, so no further call need find its end. A file that is gone is empty.
func readOnce(file string, buf []byte) []byte {
	fd, err := unix.Open(file, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	for {
		if n, err := unix.Read(fd, buf); err != unix.EINTR {
			return buf[:max(n, 0)]
		}
	}
}

// valueOf returns the number in the first line that begins with prefix, or 0.
func valueOf(text []byte, prefix string) int64 {
	for len(text) > 0 { // bytes.Lines would move the caller's buffer to the heap
		var line []byte
		line, text, _ = bytes.Cut(text, []byte("\n"))
		if rest, ok := bytes.CutPrefix(line, []byte(prefix)); ok {
			n, _ := strconv.ParseInt(string(rest), 10, 64)
			return n
		}
	}
	return 0
}
