package oom

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"

	"skein/test/skip"
)

// rootVariable tells a child process of the test which directory has its /proc/meminfo.
const rootVariable = "OOM_TEST_ROOT"

func TestWhenMemoryIsExhausted(t *testing.T) {
	if root := os.Getenv(rootVariable); root != "" {
		if err := unix.Chroot(root); err != nil {
			fmt.Println("no chroot:", err)
			return
		}
		fmt.Println("exhausted:", isMemoryExhausted())
		return
	}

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
			output := runWithMeminfo(t, test.meminfo)

			if want := fmt.Sprintln("exhausted:", test.want); !strings.Contains(output, want) {
				t.Errorf("got %q, want %q", output, want)
			}
		})
	}
}

// runWithMeminfo returns the output of the child process. A user namespace lets that change its root directory without privileges.
func runWithMeminfo(t *testing.T, meminfo string) string {
	t.Helper()
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"proc/meminfo": {Data: []byte(meminfo)}}); err != nil {
		t.Fatal(err)
	}

	child := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestWhenMemoryIsExhausted$")
	child.Env = append(os.Environ(), rootVariable+"="+root)
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, AmbientCaps: []uintptr{unix.CAP_SYS_CHROOT}}

	// Its exit status says nothing: with -cover it fails to write its counters in the new root.
	output, err := child.CombinedOutput()
	if child.Process == nil || strings.Contains(string(output), "no chroot:") {
		skip.Lacking(t, "user namespaces: %v %s", err, output)
	}
	return string(output)
}
