package conditions

import (
	"fmt"
	"io/fs"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"skein/manager/api"
)

func TestMemoryLow(t *testing.T) {
	file := func(format string, args ...any) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, format+"\n", args...)}
	}
	// All sizes are in MiB. Each cgroup is at its limit of 500.
	machine := func(total, available int) fstest.MapFS {
		return fstest.MapFS{"proc/meminfo": file("MemTotal: %d kB\nMemFree: 1 kB\nMemAvailable: %d kB", total<<10, available<<10)}
	}
	swapping := func(freeSwap int, stalls string) fstest.MapFS {
		return fstest.MapFS{
			"proc/meminfo":         file("MemTotal: 1000000 kB\nMemAvailable: 50000 kB\nSwapFree: %d kB", freeSwap<<10),
			"proc/pressure/memory": file("%s", stalls),
		}
	}
	const calm = "some avg10=0.80 avg60=0.31 avg300=22.00 total=81234"
	v2 := func(group string, cache int) fstest.MapFS {
		root := machine(8000, 4000)
		root["sys/fs/cgroup/nodes/n1/memory.max"] = file("max")
		dir := "sys/fs/cgroup" + group
		root[dir+"/memory.max"] = file("%d", 500<<20)
		root[dir+"/memory.current"] = file("%d", 500<<20)
		root[dir+"/memory.stat"] = file("anon %d\nactive_file %d", (500-cache)<<20, cache<<20)
		return root
	}
	v1 := func(group string, cache int) fstest.MapFS {
		root := machine(8000, 4000)
		root["sys/fs/cgroup/memory/nodes/n1/memory.limit_in_bytes"] = file("9223372036854771712")
		dir := "sys/fs/cgroup/memory" + group
		root[dir+"/memory.limit_in_bytes"] = file("%d", 500<<20)
		root[dir+"/memory.stat"] = file("total_inactive_anon %d\ntotal_active_file %d", (500-cache)<<20, cache<<20)
		return root
	}
	for _, c := range []struct {
		name string
		root fstest.MapFS
		low  bool
	}{
		{"nothing can be read", fstest.MapFS{}, false},
		{"a machine full of cache", machine(8000, 7000), false},
		{"a well used machine", machine(8000, 200), false},
		{"an exhausted machine", machine(8000, 90), true},
		{"a small machine", machine(512, 90), false},
		{"idle tasks in swap", swapping(1500, calm), false},
		{"the swap is full", swapping(20, calm), true},
		{"busy tasks in swap", swapping(1500, "some avg10=60.00 avg60=9.00 avg300=2.00 total=81234"), true},
		{"a pause in the swapping", swapping(1500, "some avg10=2.00 avg60=40.00 avg300=9.00 total=81234"), true},
		{"swap on a kernel that counts no stalls", swapping(1500, ""), true},
		{"v2: the node at its limit", v2("/nodes/n1", 10), true},
		{"v2: a group above the node", v2("/nodes", 10), true},
		{"v2: the node's container", v2("", 10), true},
		{"v2: page cache", v2("/nodes/n1", 300), false},
		{"v2: one task at its limit", v2("/nodes/n1/task", 0), false},
		{"v1: the node at its limit", v1("/nodes/n1", 10), true},
		{"v1: page cache", v1("/nodes/n1", 300), false},
		{"v1: one task at its limit", v1("/nodes/n1/task", 0), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			check := &memoryCheck{cgroupParent: "/nodes/n1"}
			for _, root := range []fs.FS{c.root, machine(8000, 4000), c.root} {
				check.root = root
				if found := check.run(t.Context()); found != nil {
					t.Errorf("%s: a short peak counts: %v", c.name, found)
				}
				time.Sleep(checkEvery)
			}
			if found := check.run(t.Context()); (found.GetKind() == api.NodeCondition_MEMORY_LOW) != c.low {
				t.Errorf("%s: found %v, want low to be %v", c.name, found, c.low)
			}
		})
	}
}
