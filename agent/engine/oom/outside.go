package oom

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// outsiders finds the processes that share the node's memory, but that Skein does not run: a database from a package, or one under Docker.
type outsiders struct {
	procDir     string
	daemonPid   int
	memoryGroup string // see Config.MemoryGroup
	isContainer func(id string) bool
}

func (s *Service) outsiders() outsiders {
	return outsiders{
		procDir:     procfs.DefaultMountPoint,
		daemonPid:   os.Getpid(),
		memoryGroup: s.cfg.MemoryGroup(),
		isContainer: func(id string) bool { return s.cfg.Containers.ByID(id) != nil },
	}
}

// largest returns the bytes of the largest one, since the kernel kills a single process. Their sum would raise the score on any busy
// machine, and one leak would then take all extra replicas with it.
func (o outsiders) largest() (bytes int64) {
	proc, err := procfs.NewFS(o.procDir)
	if err != nil {
		return 0
	}

	processes, _ := proc.AllProcs()
	for _, process := range processes {
		// This is the cheapest file to read, and rules nearly all out. An error means that the process has ended.
		pages, err := process.Statm()
		if err != nil || int64(pages.Resident)*int64(os.Getpagesize()) <= bytes {
			continue
		}
		if !o.includes(process) || o.goesFirst(process) {
			continue
		}

		// Mapped files do not count: the kernel drops those before it kills.
		if status, err := process.NewStatus(); err == nil {
			bytes = max(bytes, int64(status.RssAnon+status.RssShmem))
		}
	}
	return bytes
}

func (o outsiders) includes(process procfs.Proc) bool {
	group := memoryGroupOf(process)
	sharesMemory := strings.HasPrefix(group+"/", strings.TrimSuffix(o.memoryGroup, "/")+"/")

	// A container may have groups of its own below the one that bears its ID.
	isInContainer := slices.ContainsFunc(strings.Split(group, "/"), o.isContainer)
	return sharesMemory && !isInContainer && process.PID != o.daemonPid
}

// goesFirst reports whether a process is meant to be killed early, as a build step is.
func (o outsiders) goesFirst(process procfs.Proc) bool {
	score, _ := readScoreFile(filepath.Join(o.procDir, strconv.Itoa(process.PID), "oom_score_adj"))
	return score >= minExtraScore
}

// memoryGroupOf takes cgroup v2's group unless v1 has the memory controller.
func memoryGroupOf(process procfs.Proc) (group string) {
	memberships, _ := process.Cgroups()
	for _, membership := range memberships {
		if slices.Contains(membership.Controllers, "memory") {
			return membership.Path
		}
		if membership.HierarchyID == 0 {
			group = membership.Path
		}
	}
	return group
}
