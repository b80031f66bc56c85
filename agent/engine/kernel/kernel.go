// Package kernel reads what the kernel says of this machine and of its processes' cgroups. It changes nothing.
package kernel

import (
	"os"
	"path"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"skein/runtime/cgroup"
)

// ClockTick is USER_HZ, 100 on every architecture Linux exports to user space.
const ClockTick = 100

// CgroupRoot is where the cgroup hierarchies are mounted.
const CgroupRoot = "/sys/fs/cgroup"

// CgroupVersion is "1" where controllers may be in hierarchies of version 1, else "2".
func CgroupVersion() string { return cgroupVersion() }

var cgroupVersion = sync.OnceValue(func() string {
	if _, err := os.Stat(CgroupRoot + "/cgroup.controllers"); err == nil {
		return "2"
	}
	return "1"
})

// Groups returns the directories of a process's cgroups by controller; "" is the tree of version 2. It is nil when the process has ended.
func Groups(pid int) map[string]string {
	b, err := cgroup.Memberships(pid)
	if err != nil {
		return nil
	}
	return parseGroups(string(b), CgroupVersion())
}

// parseGroups reads /proc/PID/cgroup of a machine with a CgroupVersion.
func parseGroups(list, version string) map[string]string {
	g := map[string]string{}
	for line := range strings.Lines(list) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		// A machine that is itself a container also lists its host's hierarchies of version 1, which it has not mounted.
		if version == "2" && f[1] != "" {
			continue
		}

		for _, ctl := range strings.Split(f[1], ",") {
			dir := path.Join(CgroupRoot, f[1], f[2])
			if ctl == "" {
				if dir = path.Join(CgroupRoot, f[2]); version == "1" {
					dir = path.Join(CgroupRoot, "unified", f[2])
				}
			} else if ctl != f[1] && unix.Access(dir, unix.F_OK) != nil { // controllers that share a hierarchy may be mounted under each name
				dir = path.Join(CgroupRoot, ctl, f[2])
			}
			g[ctl] = dir
		}
	}
	return g
}

// Memory is the memory of this machine in bytes, 0 when the kernel does not say.
func Memory() int64 {
	var si unix.Sysinfo_t
	if unix.Sysinfo(&si) != nil {
		return 0
	}
	return int64(si.Totalram) * int64(si.Unit)
}

// Machine is the name of this machine's architecture as the kernel has it: x86_64.
func Machine() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return runtime.GOARCH
	}
	return unix.ByteSliceToString(u.Machine[:])
}
