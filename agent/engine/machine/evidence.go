package machine

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"skein/agent/engine/stats"
	"skein/manager/api/checkup"
	"skein/overlay/diag"
	"skein/runtime/backoff"
)

const (
	maxProcesses = 256 // that are looked at
	maxAddresses = 8
	dnsPort      = 53
	// connectWait is longer than any answer takes to come.
	connectWait = time.Second
)

// Examine reads what the kernel and the DNS server know of a container. What cannot be read, as of a process that ends meanwhile, stays zero.
func (c Checkup) Examine(ctx context.Context, container string) (checkup.Evidence, error) {
	found, err := c.Engine.ContainerInspect(ctx, container, false)
	if err != nil {
		return checkup.Evidence{}, err
	}
	e, pid := checkup.Evidence{Lookups: c.Network.FailedLookups(found.ID)}, found.State.Pid
	if pid == 0 {
		return e, nil
	}
	strain := stats.StrainOf(pid)
	e.Periods, e.Throttled, e.MemoryKills, e.RefusedForks = strain.Periods, strain.Throttled, strain.MemoryKills, strain.RefusedForks
	e.KilledBelowLimit = strain.MemoryKills > 0 && !strain.ReachedMemoryLimit
	e.Zombies = strain.Zombies
	readProcesses(&e, strain.Processes[:min(len(strain.Processes), maxProcesses)])
	targets := slices.AppendSeq([]string{"/", "/dev/shm"}, maps.Keys(found.HostConfig.Tmpfs))
	for _, m := range found.Mounts {
		targets = append(targets, m.Destination)
	}
	for _, target := range slices.Compact(slices.Sorted(slices.Values(targets))) {
		if m, err := readMount(pid, target); err == nil {
			e.Mounts = append(e.Mounts, m)
		}
	}
	if !found.HostConfig.NetworkMode.IsHost() { // whose sockets are everybody's
		readSockets(ctx, &e, pid)
	}
	return e, ctx.Err()
}

func readProcesses(e *checkup.Evidence, pids []int) {
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			continue
		}
		if status, err := p.NewStatus(); err == nil {
			e.UID = uint32(status.UIDs[1])
		}
		open, _ := p.FileDescriptorsLen()
		if limits, err := p.Limits(); err == nil && uint64(open)*e.MaxFiles >= e.Files*limits.OpenFiles {
			e.Files, e.MaxFiles = uint64(open), limits.OpenFiles
		}
	}
}

// readMount follows no link out of the container, and opens nothing but a directory.
func readMount(pid int, target string) (m checkup.Mount, _ error) {
	root, err := os.Open(fmt.Sprintf("/proc/%d/root", pid))
	if err != nil {
		return m, err
	}
	defer root.Close()
	fd, err := unix.Openat2(int(root.Fd()), target, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS})
	if err != nil {
		return m, err
	}
	f := os.NewFile(uintptr(fd), target)
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return m, err
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd, &fs); err != nil {
		return m, err
	}
	owner := info.Sys().(*syscall.Stat_t)
	m = checkup.Mount{Target: target, Mode: info.Mode(), UID: owner.Uid, GID: owner.Gid, Size: fs.Blocks * uint64(fs.Bsize), ReadOnly: fs.Flags&unix.ST_RDONLY != 0}
	m.Full = !m.ReadOnly && (100*fs.Bavail < fs.Blocks || fs.Files > 0 && fs.Ffree == 0)
	if dirFD, err := unix.Openat(fd, ".", unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err == nil {
		dir := os.NewFile(uintptr(dirFD), target)
		defer dir.Close()
		_, err = dir.Readdirnames(1)
		m.Empty = err == io.EOF
	}
	return m, nil
}

// readSockets looks twice if something waits, since a busy server always has a connection on its way.
func readSockets(ctx context.Context, e *checkup.Evidence, pid int) {
	if p, err := procfs.NewProc(pid); err == nil {
		if counts, err := p.Snmp(); err == nil && counts.AttemptFails != nil {
			e.FailedConnects = uint64(*counts.AttemptFails)
		}
	}
	ns, err := diag.Of(pid)
	if err != nil {
		return
	}
	defer ns.Close()
	first := waiting(ns)
	firstBusy := busyServersOf(ns)
	if len(first) == 0 || backoff.Sleep(ctx, connectWait) != nil {
		return
	}

	for _, server := range busyServersOf(ns) {
		if slices.Contains(firstBusy, server) {
			e.Busy = append(e.Busy, server)
		}
	}

	for ends, s := range waiting(ns) {
		switch before, still := first[ends]; {
		case !still:
		case s.State == diag.Listen:
			e.Backlog += min(s.Unread, before.Unread)
		case s.State == diag.SynSent:
			e.Unanswered = addOnce(e.Unanswered, s.Remote)
		case s.Sent >= connectWait || s.Remote.Port() == dnsPort:
			e.Awaited = addOnce(e.Awaited, s.Remote)
		}
	}
}

// waiting returns, by their ends, listeners with a backlog, and the process's own connections on which it may have had the last word:
// the kernel's clock is too coarse to tell a quick answer from none.
func waiting(ns *diag.Namespace) map[[2]netip.AddrPort]diag.Socket {
	sockets, _ := ns.TCP(diag.SynSent, diag.Listen, diag.Established)
	serves := map[uint16]bool{}
	for _, s := range sockets {
		serves[s.Local.Port()] = serves[s.Local.Port()] || s.State == diag.Listen
	}
	found := map[[2]netip.AddrPort]diag.Socket{}
	for _, s := range sockets {
		if s.State == diag.SynSent || s.State == diag.Listen && s.Unread > 0 || !serves[s.Local.Port()] && s.Sent <= s.Received {
			found[[2]netip.AddrPort{s.Local, s.Remote}] = s
		}
	}
	questions, _ := ns.UDP(diag.Established)
	for _, s := range questions {
		if s.Remote.Port() == dnsPort {
			found[[2]netip.AddrPort{s.Local, s.Remote}] = s
		}
	}
	return found
}

func addOnce(list []netip.AddrPort, a netip.AddrPort) []netip.AddrPort {
	if len(list) >= maxAddresses || slices.Contains(list, a) {
		return list
	}
	return append(list, a)
}
