package kernel

import (
	"maps"
	"testing"
)

func TestTheGroupOfAContainer(t *testing.T) {
	for _, test := range []struct{ name, version, list, want string }{
		{"version 2", "2", "0::/skein/abc\n", "/sys/fs/cgroup/skein/abc"},
		{"both versions", "1", "4:memory:/skein/abc\n0::/skein/abc\n", "/sys/fs/cgroup/memory/skein/abc"},
		{"version 2 on a host with both", "2", "4:memory:/\n0::/skein/abc\n", "/sys/fs/cgroup/skein/abc"},
		{"memory is not mounted", "1", "4:memory:/\n0::/skein/abc\n", "/sys/fs/cgroup/unified/skein/abc"},
		{"another process", "1", "4:memory:/\n0::/init.scope\n", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := groupNamed("abc", parseGroups(test.list, test.version)); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// Statistics prefer a hierarchy of version 1, and would read files that do not exist.
func TestTheHostsHierarchiesAreLeftOut(t *testing.T) {
	got := parseGroups("4:memory:/\n2:cpuacct:/\n0::/skein/abc\n", "2")
	if want := map[string]string{"": "/sys/fs/cgroup/skein/abc"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
