package kernel

import (
	"path"
	"strconv"
	"strings"

	"skein/runtime/cgroup"
)

// ContainerGroup returns the directory of a container's cgroup, given its first process. It returns "" if that pid is no longer the container's.
func ContainerGroup(containerID string, pid int) string {
	return groupNamed(containerID, Groups(pid))
}

// groupNamed passes over a hierarchy in which the container has no group of its own.
func groupNamed(containerID string, groups map[string]string) string {
	for _, controller := range []string{"memory", ""} {
		if dir := groups[controller]; path.Base(dir) == containerID {
			return dir
		}
	}
	return ""
}

// ContainerProcesses lists the processes in ContainerGroup.
func ContainerProcesses(containerID string, pid int) (pids []int) {
	dir := ContainerGroup(containerID, pid)
	if dir == "" {
		return nil
	}

	list, _ := cgroup.ReadFile(path.Join(dir, "cgroup.procs")) // The container may have ended.
	for word := range strings.FieldsSeq(string(list)) {
		if member, err := strconv.Atoi(word); err == nil {
			pids = append(pids, member)
		}
	}
	return pids
}
