// Package startup gives back what only the start of a process needed of memory, and tunes the Go runtime of one that stays.
//
// A start runs the initialisation of every package that is linked, and so touches most of a large executable. The kernel counts these pages as the
// process's, and keeps them in memory for it, until memory is short. Used by the daemon, the supervisor and the idle builder.
package startup

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Forget unmaps the executable's code and constants. What runs is mapped again when it is needed, mostly from the page cache.
func Forget() error {
	exe, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(maps)) {
		// 00400000-01fd8000 r-xp 00000000 fe:00 1234    /usr/bin/skein
		var from, to uintptr
		var access string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &from, &to, &access); err != nil {
			return fmt.Errorf("read /proc/self/maps: %q: %w", line, err)
		}
		if !strings.HasSuffix(line, " "+exe+"\n") || strings.Contains(access, "w") {
			continue // a page that was written to would be lost
		}
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("unmap %x-%x of %s: %w", from, to, exe, errno)
		}
	}
	return nil
}
