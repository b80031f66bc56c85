// Package statecopy finds out whether the state directory was copied while containers ran. They outlive the daemon and go on writing into
// the original, so their next start would lose all that they have written since.
//
// It compares inodes and not paths, so a rename, a link or a bind mount of the same directory passes. So does all that cannot be read.
package statecopy

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
)

// Check returns an *Error if it has proof that a running container writes into another directory than stateDir.
func Check(stateDir, cgroupParent string) error {
	containersDir := filepath.Join(stateDir, "engine", "containers")
	entries, _ := os.ReadDir(containersDir) // A new node has none.

	var writers []Writer
	for _, entry := range entries {
		r, _, err := record.Read(filepath.Join(containersDir, entry.Name()))
		if err != nil || !r.State.Active() {
			continue
		}

		// After a reboot the pid is another process's. And on a development machine, the container may be that of another node.
		ownGroup := filepath.Join("/", cmp.Or(r.HostConfig.CgroupParent, cgroupParent), r.ID)
		if !strings.HasSuffix(kernel.ContainerGroup(r.ID, r.State.Pid), ownGroup) {
			continue
		}
		if writer, found := examine(stateDir, r); found {
			writers = append(writers, writer)
		}
	}

	if len(writers) == 0 {
		return nil
	}
	return &Error{StateDir: stateDir, Writers: writers}
}

// examine reports whether a container has a volume or a writable layer outside stateDir.
func examine(stateDir string, r record.Container) (_ Writer, found bool) {
	writer := Writer{Name: r.Name, Pid: r.State.Pid, StopSignal: r.Config.StopSignal}
	for _, m := range mountsOf(r.State.Pid) {
		root, isDeleted := strings.CutSuffix(m.Root, "//deleted")
		i := slices.IndexFunc(r.Volumes, func(v record.Volume) bool {
			// A volume with options or a plugin is another file system, which has another root.
			return !v.ReadOnly && strings.HasSuffix(root, filepath.Join("/", v.Name, "_data", v.Subpath)) && filepath.Clean(v.Target) == m.Mountpoint
		})

		switch {
		case i >= 0 && isOtherVolume(stateDir, r.Volumes[i], r.State.Pid, m):
			writer.Volumes = append(writer.Volumes, r.Volumes[i].Name)
			writer.IsDeleted = writer.IsDeleted || isDeleted
			found = true
		case m.Mountpoint == "/" && !r.HostConfig.ReadonlyRootfs && isOtherLayer(stateDir, r.State.Pid, m):
			found = true
		}
	}
	return writer, found
}

func mountsOf(pid int) []*mountinfo.Info {
	file, err := os.Open(fmt.Sprintf("/proc/%d/mountinfo", pid))
	if err != nil {
		return nil
	}
	defer file.Close()

	mounts, _ := mountinfo.GetMountsFromReader(file, nil)
	return mounts
}

func isOtherVolume(stateDir string, v record.Volume, pid int, m *mountinfo.Info) bool {
	mounted, isKnown := statMount(pid, m)
	stored, exists := stat(filepath.Join(stateDir, "engine", "volumes", v.Name, "_data", v.Subpath))
	isSame := mounted.Ino == stored.Ino && mounted.Dev_major == stored.Dev_major && mounted.Dev_minor == stored.Dev_minor
	return isKnown && exists && !isSame
}

// isOtherLayer goes by the time of birth, which no copy of files can keep. overlayfs hides the device and the inode of its upper directory.
func isOtherLayer(stateDir string, pid int, m *mountinfo.Info) bool {
	_, upper, _ := strings.Cut(m.VFSOptions, "upperdir=")
	upper, _, _ = strings.Cut(upper, ",")
	const store = "/images/"
	at := strings.LastIndex(upper, store)
	if at < 0 {
		return false
	}
	// A damaged image store is put aside under running containers, and the new one uses the same names.
	if putAside, _ := filepath.Glob(filepath.Join(stateDir, "images.*")); len(putAside) > 0 {
		return false
	}

	mounted, isKnown := statMount(pid, m)
	stored, exists := stat(filepath.Join(stateDir, upper[at:]))
	haveBirthTimes := mounted.Mask&stored.Mask&unix.STATX_BTIME != 0
	return isKnown && exists && haveBirthTimes && mounted.Btime != stored.Btime
}

// statMount fails if the path no longer leads to the root of that mount.
func statMount(pid int, m *mountinfo.Info) (_ unix.Statx_t, ok bool) {
	info, ok := stat(fmt.Sprintf("/proc/%d/root%s", pid, m.Mountpoint))
	return info, ok && info.Mnt_id == uint64(m.ID) && info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

func stat(path string) (info unix.Statx_t, ok bool) {
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_INO|unix.STATX_BTIME|unix.STATX_MNT_ID, &info)
	return info, err == nil
}
