package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/runtime/cgroup"
	"skein/test/images"
)

// A floor that left out a part of a task would make Skein look worse than it is, and one that stayed would spoil the next measurement.
func TestPlainTasksAreContainers(t *testing.T) {
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("needs root, and no -short: makes namespaces, mounts and cgroups")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, parent := t.TempDir(), fmt.Sprintf("/skein-bench-plain-%d", os.Getpid())
	must(images.Build(t.Context(), filepath.Join(dir, "noop"), "skein/test/bench/noop"))
	node, err := startPlainNode(t.Context(), dir, parent, 2)
	must(err)
	defer func() {
		must(node.stop())
		if _, err := os.Stat(groupPath("cpuacct", parent)); err == nil {
			t.Errorf("cgroup %s is left", parent)
		}
	}()
	must(node.startTasks())
	host, err := cgroup.Probe()
	must(err)
	seen := map[string]bool{}
	for _, task := range []string{"t0", "t1"} {
		group, err := host.Open(parent, task)
		must(err)
		pids, err := group.Processes()
		must(err)
		if len(pids) == 0 {
			t.Fatalf("task %s has no process", task)
		}
		proc := fmt.Sprintf("/proc/%d/", pids[len(pids)-1])
		for file, wants := range map[string][]string{
			"comm":      {"noop"},
			"net/dev":   {"eth0:", "eth1:"},
			"mountinfo": {" - overlay ", " - proc ", " - sysfs ", " - devpts ", " - mqueue ", " /dev/shm "},
		} {
			text, err := os.ReadFile(proc + file)
			must(err)
			for _, want := range wants {
				if !strings.Contains(string(text), want) {
					t.Errorf("%s of task %s lacks %q:\n%s", file, task, want, text)
				}
			}
		}
		for _, kind := range []string{"mnt", "net", "ipc", "uts", "pid"} {
			ns, err := os.Readlink(proc + "ns/" + kind)
			must(err)
			if seen[ns] {
				t.Errorf("the tasks share %s", ns)
			}
			seen[ns] = true
		}
	}
}
