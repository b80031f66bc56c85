package kernel

import (
	"os"
	"slices"
	"strings"
	"sync"
)

// MemoryLimit reports whether cgroups can limit memory. Raspberry Pi OS boots without that controller.
func MemoryLimit() bool { return memoryLimit() }

var memoryLimit = sync.OnceValue(func() bool { return !slices.Contains(MissingCgroups(), "memory") })

// MissingCgroups returns the controllers that limits need and no mounted hierarchy has.
func MissingCgroups() []string {
	return missingCgroups(func(path string) string {
		content, _ := os.ReadFile(path) // A hierarchy that cannot be read offers nothing.
		return string(content)
	})
}

func missingCgroups(read func(path string) string) []string {
	var have []string
	for line := range strings.Lines(read("/proc/self/mounts")) {
		switch f := strings.Fields(line); {
		case len(f) < 4:
		case f[2] == "cgroup":
			have = append(have, strings.Split(f[3], ",")...)
		case f[2] == "cgroup2":
			have = append(have, strings.Fields(read(f[1]+"/cgroup.controllers"))...)
		}
	}
	return slices.DeleteFunc([]string{"cpu", "memory", "pids"}, func(c string) bool { return slices.Contains(have, c) })
}
