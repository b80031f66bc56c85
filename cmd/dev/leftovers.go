package dev

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"skein/overlay/link"
)

// Leftovers names what this machine still holds of a cluster: directory, namespaces, devices, mounts, cgroups, processes. Empty after Down.
func Leftovers(name string) []string {
	var out []string
	if _, err := os.Stat(clusterDir(name)); err == nil {
		out = append(out, "directory "+clusterDir(name))
	}
	spaces, _ := filepath.Glob(filepath.Join(netnsDir, "skein-"+name+"-*"))
	for _, s := range spaces {
		out = append(out, "network namespace "+filepath.Base(s))
	}
	err := link.Here(func(host *link.Conn) error {
		_, err := host.Link("skd-" + name)
		return err
	})
	if err == nil {
		out = append(out, "device skd-"+name)
	}
	group := filepath.Join(cgroupRoot, name)
	for _, pattern := range []string{"/sys/fs/cgroup" + group, "/sys/fs/cgroup/*" + group} {
		groups, _ := filepath.Glob(pattern)
		for _, g := range groups {
			out = append(out, "cgroup "+g)
		}
	}
	points, _ := mountPoints("self")
	for _, point := range points {
		if strings.HasPrefix(point+"/", clusterDir(name)+"/") || strings.HasPrefix(point, filepath.Join(netnsDir, "skein-"+name+"-")) {
			out = append(out, "mount "+point)
		}
	}
	for _, l := range loops(clusterDir(name)) {
		out = append(out, "loop device "+l)
	}
	procs, _ := os.ReadDir("/proc")
	for _, p := range procs {
		pid, err := strconv.Atoi(p.Name())
		if err == nil && inCgroup(pid, group) && !hasExited(pid) {
			out = append(out, "process "+p.Name())
		}
	}
	return out
}

// hasExited includes a process that the kernel is still tearing down, which may take a while after its cgroup counts as empty.
func hasExited(pid int) bool {
	const exiting = 0x4 // PF_EXITING, which a zombie has too

	process, err := procfs.NewProc(pid)
	if err != nil {
		return true
	}
	stat, err := process.Stat()
	return err != nil || stat.Flags&exiting != 0
}
