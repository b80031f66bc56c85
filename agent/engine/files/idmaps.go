package files

import (
	"archive/tar"
	"fmt"
	"runtime"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime/errkind"
)

// overflowID is how the kernel shows an owner that a user namespace does not map.
const overflowID = 65534

// IDMaps translate between the owners in an archive, which are the container's, and those that the host sees in the root of a container that runs
// in a user namespace. The zero value changes none.
type IDMaps struct {
	UIDs, GIDs []specs.LinuxIDMapping
}

// ToHost returns the numbers that a user and a group of the container have on the host.
func (m IDMaps) ToHost(uid, gid int) (hostUID, hostGID int, err error) {
	if m.UIDs == nil {
		return uid, gid, nil
	}
	hostUID, hostGID = hostID(m.UIDs, uid), hostID(m.GIDs, gid)
	if hostUID < 0 || hostGID < 0 {
		return 0, 0, errkind.Invalid("owner %d:%d is outside the container's user namespace: give the file another owner", uid, gid)
	}
	return hostUID, hostGID, nil
}

func hostID(ranges []specs.LinuxIDMapping, id int) int {
	for _, r := range ranges {
		if n := id - int(r.ContainerID); n >= 0 && n < int(r.Size) {
			return int(r.HostID) + n
		}
	}
	return -1
}

func containerID(ranges []specs.LinuxIDMapping, id int) int {
	for _, r := range ranges {
		if n := id - int(r.HostID); n >= 0 && n < int(r.Size) {
			return int(r.ContainerID) + n
		}
	}
	return overflowID
}

// toContainer makes a header say what the container sees.
func (m IDMaps) toContainer(h *tar.Header) {
	if m.UIDs == nil {
		return
	}
	h.Uid, h.Gid = containerID(m.UIDs, h.Uid), containerID(m.GIDs, h.Gid)
	// Revision 3 of file capabilities ends with the host's number of the namespace's root, and is void elsewhere. Revision 2 has none.
	if c := h.PAXRecords[paxCapability]; len(c) == 24 && c[3] == 3 {
		h.PAXRecords[paxCapability] = c[:3] + "\x02" + c[4:20]
	}
}

// asRoot calls f on a thread that creates files as the container's root. ID-mapped mounts refuse the host's, which they cannot map.
func (m IDMaps) asRoot(f func() error) error {
	if m.UIDs == nil {
		return f()
	}
	uid, gid, err := m.ToHost(0, 0)
	if err != nil {
		return err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	header, caps := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if err := unix.Capget(&header, &caps[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	become := func(uid, gid int) { _, _ = unix.Setfsgid(gid), unix.Setfsuid(uid) } // the kernel reports no errors of these
	become(uid, gid)
	defer become(unix.Geteuid(), unix.Getegid())
	if err := unix.Capset(&header, &caps[0]); err != nil { // the change has cleared those for files
		return fmt.Errorf("keep capabilities: %w", err)
	}
	return f()
}
