package cgroup

import (
	"path/filepath"
	"strings"
)

// ReachedMemoryLimit reports whether the group has run into a memory limit of its own, and not just into that of a parent or the machine.
func (g *Group) ReachedMemoryLimit() bool {
	dir, _, ok := g.dir("memory")
	return ok && ReachedMemoryLimit(dir)
}

// ReachedMemoryLimit is the method of that name for the directory of a memory controller, of either version.
func ReachedMemoryLimit(dir string) bool {
	counters := []struct{ file, key string }{
		{"memory.events", "oom "},
		// Version 1 also counts the times at which dropping page cache was enough.
		{"memory.failcnt", ""},
		{"memory.memsw.failcnt", ""},
	}

	for _, counter := range counters {
		text, _ := ReadFile(filepath.Join(dir, counter.file)) // Each version lacks the other's files.
		for line := range strings.Lines(string(text)) {
			if count, found := strings.CutPrefix(strings.TrimSpace(line), counter.key); found && count != "0" {
				return true
			}
		}
	}
	return false
}
