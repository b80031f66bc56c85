package rootfs

import (
	"os"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

const (
	// TemplateRoot is the empty directory of a Template, for Plan.AttachAt.
	TemplateRoot = "/root"
	cgroupMounts = "/sys/fs/cgroup"
	// maxTemplateMounts keeps the descriptors of a request far from their limit.
	maxTemplateMounts = 64
)

// Template is a mount namespace with nothing but the cgroup hierarchies. A container that copies it does not pay for the host's mounts, of
// which every container's network namespace is one. The zero value fits no container.
type Template struct{ ns *os.File }

// NewTemplate makes the namespace. It ends with this program.
func NewTemplate() (t Template, err error) {
	const at = "/proc" // any directory that every host has
	err = onOwnThread(func() error {
		if err := leaveMounts(); err != nil {
			return err
		}
		ns, err := os.Open("/proc/thread-self/ns/mnt")
		if err != nil {
			return err
		}
		for _, step := range []func() error{
			func() error { return unix.Mount("skein", at, "tmpfs", 0, "size=16k,mode=700") },
			func() error { return os.Mkdir(at+TemplateRoot, 0o700) },
			func() error { return os.MkdirAll(at+cgroupMounts, 0o700) },
			func() error { return unix.Mount(cgroupMounts, at+cgroupMounts, "", unix.MS_BIND|unix.MS_REC, "") },
			func() error { return unix.Mount("", at, "", unix.MS_REMOUNT|unix.MS_RDONLY, "") },
			func() error { return unix.Chdir(at) },
			func() error { return unix.PivotRoot(".", ".") },
			func() error { return unix.Unmount(".", unix.MNT_DETACH) },
		} {
			if err := step(); err != nil {
				ns.Close()
				return failure("make an empty mount namespace", err)
			}
		}
		t.ns = ns
		return nil
	})
	return t, err
}

// coverTemplate makes the working directory the root of the namespace, as switch_root does at boot. pivot_root would look at every thread
// of the machine. No path leads below a mount on "/", and only empty read-only directories stay there.
func (b *builder) coverTemplate() {
	b.Do("detach the host's cgroups", unix.SYS_UMOUNT2, cgroupMounts, unix.MNT_DETACH)
	b.Do("move root to /", unix.SYS_MOUNT, ".", "/", 0, unix.MS_MOVE, 0)
	b.Do("chroot", unix.SYS_CHROOT, ".")
}

// Close releases the namespace.
func (t Template) Close() { t.ns.Close() }

// Open returns what a container with a mounted root filesystem needs to start from the template: the indexes of its bind mounts, and new
// descriptors, one for the source of each and then the namespace's. It returns none for a container that needs the host's mounts, as one
// does that binds a directory.
func (t Template) Open(s *specs.Spec, cgroups []CgroupDir) (binds, fds []int) {
	ownDev := slices.ContainsFunc(s.Mounts, func(m specs.Mount) bool { return m.Type == "tmpfs" && clean(m.Destination) == "dev" })
	elsewhere := slices.ContainsFunc(cgroups, func(c CgroupDir) bool { return !strings.HasPrefix(c.Path, cgroupMounts+"/") })
	if t.ns == nil || !ownDev || elsewhere || len(s.Mounts) > maxTemplateMounts {
		return nil, nil
	}
	for i, m := range s.Mounts {
		o := parseOptions(m.Options)
		if m.Type == "overlay" {
			return nil, nil
		}
		if m.Type != "bind" && !o.bind {
			continue
		}
		if st, err := os.Stat(m.Source); err != nil || !st.Mode().IsRegular() || o.prop != 0 || o.idmap || strings.HasPrefix(m.Source, "/proc/") {
			return nil, nil
		}
		binds = append(binds, i)
	}
	fds, err := t.openSources(s, binds)
	if err != nil { // the container tries it itself, and says why it cannot
		for _, fd := range fds {
			unix.Close(fd)
		}
		return nil, nil
	}
	return binds, fds
}

// openSources returns what it opened with an error too.
func (t Template) openSources(s *specs.Spec, binds []int) (fds []int, err error) {
	for _, i := range binds {
		fd, err := unix.OpenTree(unix.AT_FDCWD, s.Mounts[i].Source, CloneTree)
		if err != nil {
			return fds, err
		}
		fds = append(fds, fd)
	}
	fd, err := unix.FcntlInt(t.ns.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return fds, err
	}
	return append(fds, fd), nil
}
