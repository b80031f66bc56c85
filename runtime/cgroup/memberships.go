package cgroup

import (
	"fmt"
	"path"
	"strings"
	"sync"
)

// Memberships returns /proc/PID/cgroup, with each group named from the mount of its hierarchy, as everywhere in this package.
// The two differ in a container of Docker on cgroup v1, which has only its own subtree mounted, but no cgroup namespace.
func Memberships(pid int) ([]byte, error) {
	list, err := ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return nil, err
	}
	return []byte(trimSubtrees(string(list), mountedSubtrees())), nil
}

var mountedSubtrees = sync.OnceValue(func() map[string]string {
	mounts, _ := ReadFile("/proc/self/mountinfo") // Without it the names stay as they are.
	return parseSubtrees(string(mounts))
})

// parseSubtrees returns the group that is mounted for each v1 controller. As in Probe, the first mount counts.
func parseSubtrees(mountinfo string) map[string]string {
	subtrees := map[string]string{}
	for line := range strings.Lines(mountinfo) {
		left, right, _ := strings.Cut(line, " - cgroup ")
		mount := strings.Fields(left)
		filesystem := strings.Fields(right)
		if len(mount) < 4 || len(filesystem) < 2 {
			continue
		}

		for option := range strings.SplitSeq(filesystem[1], ",") {
			if subtrees[option] == "" {
				subtrees[option] = mount[3]
			}
		}
	}
	return subtrees
}

func trimSubtrees(list string, subtrees map[string]string) string {
	var trimmed strings.Builder
	for line := range strings.Lines(list) {
		number, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		first, _, _ := strings.Cut(controllers, ",")

		subtree := subtrees[first]
		if below, ok := strings.CutPrefix(group+"/", subtree+"/"); ok && subtree != "" {
			group = path.Join("/", below)
		}
		fmt.Fprintf(&trimmed, "%s:%s:%s\n", number, controllers, group)
	}
	return trimmed.String()
}
