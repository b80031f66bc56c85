package cgroup

import "testing"

func TestGroupsAreNamedFromTheirMount(t *testing.T) {
	for _, test := range []struct{ name, mounted, list, want string }{
		{"a machine", "/", "1:cpu,cpuacct:/skein/a\n", "1:cpu,cpuacct:/skein/a\n"},
		{"a container", "/docker/1", "1:cpu,cpuacct:/docker/1/skein/a\n", "1:cpu,cpuacct:/skein/a\n"},
		{"the container's own group", "/docker/1", "1:cpu,cpuacct:/docker/1\n", "1:cpu,cpuacct:/\n"},
		{"another container", "/docker/1", "1:cpu,cpuacct:/docker/12\n", "1:cpu,cpuacct:/docker/12\n"},
		{"another hierarchy", "/docker/1", "0::/docker/1\n", "0::/docker/1\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			mountinfo := "63 62 0:33 " + test.mounted + " /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
			if got := trimSubtrees(test.list, parseSubtrees(mountinfo)); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
