package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReachedMemoryLimit(t *testing.T) {
	tests := []struct {
		name, file, content string
		want                bool
	}{
		{"v2, its own limit", "memory.events", "max 30\noom 1\noom_kill 1\n", true},
		{"v2, the machine", "memory.events", "max 0\noom 0\noom_kill 1\n", false},
		{"v2, only its cache reached the limit", "memory.events", "max 30\noom 0\noom_kill 1\n", false},
		{"v1, its own limit", "memory.failcnt", "30\n", true},
		{"v1, that of memory and swap", "memory.memsw.failcnt", "30\n", true},
		{"v1, the machine", "memory.failcnt", "0\n", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, test.file), []byte(test.content), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := ReachedMemoryLimit(dir); got != test.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
