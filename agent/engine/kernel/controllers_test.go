package kernel

import (
	"strings"
	"testing"
)

func TestMissingCgroups(t *testing.T) {
	const v1, v2 = "cgroup /c/cpu cgroup rw,cpu,cpuacct 0 0\ncgroup /c/pids cgroup rw,pids 0 0\n", "cgroup2 /c cgroup2 rw 0 0\n"
	for _, c := range []struct{ mounts, controllers, want string }{
		{v2, "cpuset cpu io memory pids", ""}, {v2, "cpuset pids", "cpu memory"}, {v1, "", "memory"}, {v1 + v2, "memory", ""},
	} {
		files := map[string]string{"/proc/self/mounts": c.mounts, "/c/cgroup.controllers": c.controllers}
		if got := strings.Join(missingCgroups(func(path string) string { return files[path] }), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
