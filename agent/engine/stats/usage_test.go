package stats

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMeter(t *testing.T) {
	type files = map[string]string
	for name, c := range map[string]struct {
		groups      map[string]files
		cpu, memory int64
	}{
		"version 1": {map[string]files{
			"cpuacct": {"cpuacct.usage": "5000\n"},
			"memory":  {"memory.usage_in_bytes": "900\n", "memory.stat": "inactive_file 1\nactive_file 2\ntotal_inactive_file 100\ntotal_active_file 200\n"},
			"":        {"cpu.stat": "usage_usec 1\n"},
		}, 5000, 600},
		"version 2": {map[string]files{
			"": {"cpu.stat": "usage_usec 7\nuser_usec 4\n", "memory.current": "900\n", "memory.stat": "file 800\ninactive_file 100\nactive_file 30\n"},
		}, 7000, 770},
		"the cache grew between two readings": {map[string]files{"": {"memory.current": "10\n", "memory.stat": "active_file 30\n"}}, 0, 0},
		"files are gone":                      {map[string]files{"": nil}, 0, 0},
		"process is gone":                     {nil, 0, 0},
	} {
		g := groups{}
		for controller, content := range c.groups {
			g[controller] = t.TempDir()
			for file, text := range content {
				if err := os.WriteFile(filepath.Join(g[controller], file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		if cpu, memory := g.meter().Usage(); cpu != c.cpu || memory != c.memory {
			t.Errorf("%s: %d ns and %d bytes, want %d and %d", name, cpu, memory, c.cpu, c.memory)
		}
	}
}
