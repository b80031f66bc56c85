// Package protect keeps the daemon and the supervisor working beside containers that take all the memory or processor time they can get.
//
// It sets no limit on containers and takes nothing from what the node offers to the scheduler. A host may refuse each protection, so
// callers report the errors and go on.
package protect

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"skein/runtime/cgroup"
)

const (
	// oomScoreAdjust makes the OOM killer count this process as smaller by half of the machine's memory.
	oomScoreAdjust = -500
	// cpuShares is ten times the processor weight that a container has by default.
	cpuShares = 10 << 10
	// mlockOnFault is MLOCK_ONFAULT of mlock2(2): pages are locked when they are used, and none is read ahead of that.
	mlockOnFault = 1
)

// Memory protects the calling process when memory runs out. It needs no cgroup, so it works alike on v1 and v2, with or without systemd.
func Memory() error {
	return errors.Join(lockProgram(), lowerOOMScore())
}

// lockProgram keeps the code that this process uses in memory. Before the kernel kills anything it evicts all pages of files, and a
// program that must read each of its functions from the disk again misses its heartbeats. The heap stays unlocked, because Go could not
// return locked pages to the kernel.
func lockProgram() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	mappings, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mappings)) {
		if !strings.HasSuffix(line, " "+program+"\n") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return fmt.Errorf("read /proc/self/maps: %w", err)
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK2, start, end-start, mlockOnFault); errno != 0 {
			return fmt.Errorf("lock the program in memory, which needs CAP_IPC_LOCK: %w", errno)
		}
	}
	return nil
}

// lowerOOMScore has the kernel kill containers first. They do not inherit the score, because the supervisor sets theirs.
func lowerOOMScore() error {
	const file = "/proc/self/oom_score_adj"
	current, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if string(current) != "0\n" {
		return nil // Whoever started this process has chosen a score.
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(oomScoreAdjust)), 0); err != nil {
		return fmt.Errorf("lower the OOM score, which needs CAP_SYS_RESOURCE: %w", err)
	}
	return nil
}

// Processor raises the weight of the calling process's cgroup if that competes with each single container below parent. A process outside
// of parent competes with all containers as one group, whatever their number and weights, and its cgroup belongs to the service manager.
func Processor(parent string) error {
	memberships, err := cgroup.Memberships(os.Getpid())
	if err != nil {
		return err
	}
	group, ok := siblingOfContainers(string(memberships), parent)
	if !ok {
		return nil
	}
	return cgroup.Weigh(group, cpuShares)
}

// siblingOfContainers returns the child of parent that holds the process with this /proc/PID/cgroup.
func siblingOfContainers(memberships, parent string) (group string, ok bool) {
	below, ok := strings.CutPrefix(cpuGroup(memberships), parent+"/")
	if !ok {
		return "", false
	}
	child, _, _ := strings.Cut(below, "/")
	return path.Join(parent, child), true
}

// cpuGroup returns a process's group in the hierarchy that has the cpu controller.
func cpuGroup(memberships string) string {
	unified := ""
	for line := range strings.Lines(memberships) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		if slices.Contains(strings.Split(controllers, ","), "cpu") {
			return group
		}
		if controllers == "" {
			unified = group
		}
	}
	return unified
}
