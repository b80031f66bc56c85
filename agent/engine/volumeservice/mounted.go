package volumeservice

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// checkNotMounted is asked before the files of a volume are renamed or deleted.
func (vs *Service) checkNotMounted(name string) error {
	for _, r := range vs.mountedBy(name) {
		if !onlyReadsFolder(r, name) {
			return errkind.Conflict("volume %s: container %s runs with it: stop it first", name, r.Name)
		}
	}
	return nil
}

// mountedBy returns the containers that have the files of a volume mounted, or are about to. It asks the kernel, because a container's record
// has only the name that the files had at its start.
func (vs *Service) mountedBy(name string) (users []record.Container) {
	var files subtree
	if _, dir, err := vs.storageOf(name).locate(name); err == nil { // It refuses the volume of a file server, which may hang.
		files = subtreeAt(dir)
	}
	for _, c := range vs.cfg.Containers.All() {
		r := c.Record()
		hasMounts := len(r.Volumes)+len(r.HostConfig.Mounts)+len(r.HostConfig.Binds) > 0
		mountsByName := c.HasMounts() && len(usesOf(r, name)) > 0
		if mountsByName || r.State.Active() && hasMounts && files.isMountedBy(r.State.Pid) {
			users = append(users, r)
		}
	}
	return users
}

// subtree is a directory as tables of mounts name it, which follow renames. The zero value is none.
type subtree struct {
	major, minor int
	root         string // the path within its file system
}

// subtreeAt returns none for a directory that does not exist.
func subtreeAt(dir string) subtree {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return subtree{}
	}
	var innermost *mountinfo.Info
	for _, m := range mountsOf("thread-self") {
		if isWithin(dir, m.Mountpoint) && (innermost == nil || isWithin(m.Mountpoint, innermost.Mountpoint)) {
			innermost = m
		}
	}
	if innermost == nil {
		return subtree{}
	}
	root := filepath.Join(innermost.Root, strings.TrimPrefix(dir, innermost.Mountpoint))
	return subtree{major: innermost.Major, minor: innermost.Minor, root: root}
}

func (s subtree) isOnDiskOf(other subtree) bool {
	return s.major == other.major && s.minor == other.minor
}

// isMountedBy reports whether a process has the directory or a part of it mounted. One above it does not count: monitors mount the whole host.
func (s subtree) isMountedBy(pid int) bool {
	if s == (subtree{}) {
		return false
	}
	return slices.ContainsFunc(mountsOf(fmt.Sprint(pid)), func(m *mountinfo.Info) bool {
		return m.Major == s.major && m.Minor == s.minor && isWithin(m.Root, s.root)
	})
}

// mountsOf returns none for a process that has ended.
func mountsOf(process string) []*mountinfo.Info {
	table, err := os.Open(filepath.Join("/proc", process, "mountinfo"))
	if err != nil {
		return nil
	}
	defer table.Close()
	mounts, _ := mountinfo.GetMountsFromReader(table, nil)
	return mounts
}

func isWithin(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
