package conditions

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"skein/manager/api"
)

const (
	// Memory is low when less than this is available, or less than a tenth of a small node's.
	leastAvailableMemory = 100 << 20
	// memoryLowAfter lets a peak pass that only one round of checks sees.
	memoryLowAfter = checkEvery - time.Second
	// harmlessStalls is the percentage of the time for which processes may wait for swap.
	harmlessStalls = 10
)

// Memory checks that the machine has memory left, and so has each cgroup with a limit from cgroupParent upwards. Page cache counts as
// available. The kernel's pressure figures can only clear a machine, since they also rise when a single container is at its own limit.
func Memory(cgroupParent string) Check {
	check := &memoryCheck{root: os.DirFS("/"), cgroupParent: cgroupParent}
	return check.run
}

type memoryCheck struct {
	root         fs.FS
	cgroupParent string
	lowSince     time.Time // zero: it was not low at the last check
}

// memoryPool is memory that all containers of the node share, in bytes. The zero value stands for an unknown or unlimited one.
type memoryPool struct {
	group     string // "" for the machine
	total     int64
	available int64
	freeSwap  int64 // only of the machine
}

func (p memoryPool) owner() string {
	if p.group == "" {
		return "the machine"
	}
	return "cgroup " + p.group
}

func (p memoryPool) low() bool { return p.available < min(leastAvailableMemory, p.total/10) }

func (m *memoryCheck) run(context.Context) *api.NodeCondition {
	pool, found := m.findLowPool()
	if !found {
		m.lowSince = time.Time{}
		return nil
	}
	if m.lowSince.IsZero() {
		m.lowSince = time.Now()
	}
	if time.Since(m.lowSince) < memoryLowAfter {
		return nil
	}
	detail := fmt.Sprintf("%s is low on memory (%d of %d MiB available)", pool.owner(), max(pool.available, 0)>>20, pool.total>>20)
	return &api.NodeCondition{Kind: api.NodeCondition_MEMORY_LOW, Detail: detail}
}

func (m *memoryCheck) findLowPool() (memoryPool, bool) {
	for _, pool := range m.pools() {
		if pool.low() && !m.swapsCalmly(pool) {
			return pool, true
		}
	}
	return memoryPool{}, false
}

// swapsCalmly reports whether swap makes up for low memory. The kernel moves idle pages there only on demand, so such a machine never
// shows much as available. It is false if the kernel counts no stalls.
func (m *memoryCheck) swapsCalmly(pool memoryPool) bool {
	if pool.freeSwap < leastAvailableMemory {
		return false
	}

	text, _ := fs.ReadFile(m.root, "proc/pressure/memory")
	var ofTenSeconds, ofMinute float64
	_, err := fmt.Sscanf(string(text), "some avg10=%f avg60=%f", &ofTenSeconds, &ofMinute)
	return err == nil && max(ofTenSeconds, ofMinute) < harmlessStalls
}

// AvailableMemory returns the bytes that containers below cgroupParent can still get, and of how many. Both are 0 if that is unknown.
func AvailableMemory(cgroupParent string) (available, total int64) {
	pool := tightestPool(cgroupParent)
	return max(pool.available, 0), pool.total
}

// MemoryGroup returns the cgroup whose limit AvailableMemory goes by, or "" if it goes by the machine.
func MemoryGroup(cgroupParent string) string { return tightestPool(cgroupParent).group }

func tightestPool(cgroupParent string) memoryPool {
	check := &memoryCheck{root: os.DirFS("/"), cgroupParent: cgroupParent}
	var tightest memoryPool
	for _, pool := range check.pools() {
		if pool.total > 0 && (tightest.total == 0 || pool.available < tightest.available) {
			tightest = pool
		}
	}
	return tightest
}

func (m *memoryCheck) pools() []memoryPool {
	pools := []memoryPool{m.machinePool()}
	// The root has a limit too if the node itself runs in a container.
	for group := path.Join("/", m.cgroupParent); ; group = path.Dir(group) {
		pools = append(pools, m.cgroupPool(group))
		if group == "/" {
			return pools
		}
	}
}

func (m *memoryCheck) machinePool() memoryPool {
	kibibytes := m.readTable("proc/meminfo")
	return memoryPool{
		total:     kibibytes["MemTotal:"] << 10,
		available: kibibytes["MemAvailable:"] << 10,
		freeSwap:  kibibytes["SwapFree:"] << 10,
	}
}

func (m *memoryCheck) cgroupPool(group string) memoryPool {
	const unlimitedV1 = 1 << 62
	v2 := path.Join("sys/fs/cgroup", group)
	v1 := path.Join("sys/fs/cgroup/memory", group)
	if limit := m.readNumber(v2 + "/memory.max"); limit > 0 {
		stat := m.readTable(v2 + "/memory.stat")
		if stat == nil {
			return memoryPool{}
		}
		reclaimable := stat["active_file"] + stat["inactive_file"] + stat["slab_reclaimable"]
		used := m.readNumber(v2+"/memory.current") - reclaimable
		return memoryPool{group: group, total: limit, available: limit - used}
	}
	if limit := m.readNumber(v1 + "/memory.limit_in_bytes"); limit > 0 && limit < unlimitedV1 {
		// Version 1 does not tell which part of the kernel's memory is cache, so none of it counts as used.
		stat := m.readTable(v1 + "/memory.stat")
		used := stat["total_active_anon"] + stat["total_inactive_anon"] + stat["total_unevictable"]
		return memoryPool{group: group, total: limit, available: limit - used}
	}
	return memoryPool{}
}

// readNumber returns 0 for a file that is missing or says "max".
func (m *memoryCheck) readNumber(name string) int64 {
	text, _ := fs.ReadFile(m.root, name)
	number, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return number
}

// readTable reads lines that begin with a name and a number. It returns nil for a file that cannot be read.
func (m *memoryCheck) readTable(name string) map[string]int64 {
	text, err := fs.ReadFile(m.root, name)
	if err != nil {
		return nil
	}
	table := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) >= 2 {
			table[fields[0]], _ = strconv.ParseInt(fields[1], 10, 64)
		}
	}
	return table
}
