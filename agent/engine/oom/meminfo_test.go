package oom

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWhenMemoryIsExhausted(t *testing.T) {
	tests := []struct {
		name    string
		meminfo string
		want    bool
	}{
		{"little is available", "MemFree: 20000 kB\nMemAvailable: 30000 kB\nSwapFree: 0 kB\n", true},
		{"the page cache can be freed", "MemFree: 20000 kB\nMemAvailable: 900000 kB\nSwapFree: 0 kB\n", false},
		{"the kernel reserves what is free", "MemFree: 90000 kB\nMemAvailable: 10000 kB\nSwapFree: 0 kB\n", true},
		{"swap is free", "MemFree: 20000 kB\nMemAvailable: 30000 kB\nSwapFree: 900000 kB\n", false},
		{"the kernel gives no estimate", "MemFree: 20000 kB\nSwapFree: 0 kB\n", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			procDir := t.TempDir()
			if err := os.WriteFile(filepath.Join(procDir, "meminfo"), []byte(test.meminfo), 0o600); err != nil {
				t.Fatal(err)
			}

			if got := showsExhaustedMemory(procDir); got != test.want {
				t.Errorf("exhausted: %v, want %v", got, test.want)
			}
		})
	}
}
