// Package machine is what a node tells of its machine: the checkup.Report, and its network as the managers are to know it. It changes
// nothing, unless a check of the networks is asked to repair them.
package machine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/engine/kernel"
	"skein/manager/api/backup/destination"
	"skein/manager/api/checkup"
	"skein/overlay/diag"
)

// Read begins a report, with a Disk for each directory.
func Read(dirs ...string) checkup.Report {
	r := checkup.Report{Began: time.Now(), Kernel: read("/proc/sys/kernel/osrelease"), CgroupVersion: kernel.CgroupVersion()}
	r.MissingCgroups, r.NoRestic = kernel.MissingCgroups(), destination.NeedRestic() != nil
	r.OutdatedRestic = destination.OutdatedRestic(context.Background())
	for _, dir := range dirs {
		var s unix.Statfs_t
		if err := unix.Statfs(dir, &s); err != nil {
			r.Warnings = append(r.Warnings, fmt.Sprintf("look at the disk of %s: %v", dir, err))
		}
		r.Disks = append(r.Disks, checkup.Disk{
			Path: dir, ReadOnly: s.Flags&unix.ST_RDONLY != 0, Inodes: checkup.Usage{Free: s.Ffree, Total: s.Files},
			Bytes: checkup.Usage{Free: s.Bavail * uint64(s.Bsize), Total: s.Blocks * uint64(s.Bsize)},
		})
	}
	if _, kib, ok := strings.Cut(read("/proc/meminfo"), "MemAvailable:"); ok {
		r.Memory = checkup.Usage{Free: number(kib) << 10, Total: uint64(kernel.Memory())}
	}
	const conntrack = "/proc/sys/net/netfilter/nf_conntrack_"
	r.Conntrack = usage(number(read(conntrack+"count")), number(read(conntrack+"max")))
	var limit unix.Rlimit
	if open, err := os.ReadDir("/proc/self/fd"); err == nil && unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil {
		r.Files = usage(uint64(len(open)), limit.Cur)
	}
	return r
}

func usage(used, total uint64) checkup.Usage {
	return checkup.Usage{Free: total - min(used, total), Total: total}
}

// read returns "" for a file that this kernel lacks.
func read(path string) string {
	b, _ := os.ReadFile(path)
	return strings.TrimSpace(string(b))
}

func number(text string) (n uint64) {
	_, _ = fmt.Sscan(text, &n)
	return n
}

// Device returns the name of the network device that has an address, or "".
func Device(addr string) string {
	devices, _ := net.Interfaces()
	for _, d := range devices {
		addrs, _ := d.Addrs()
		if slices.ContainsFunc(addrs, func(a net.Addr) bool { return strings.HasPrefix(a.String(), addr+"/") }) {
			return d.Name
		}
	}
	return ""
}

// Listeners returns the TCP listeners in the network namespace of a process, without Skein's DNS server.
func Listeners(pid int) ([]netip.AddrPort, error) {
	ns, err := diag.Of(pid)
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	sockets, err := ns.TCP(diag.Listen)
	list := []netip.AddrPort{}
	for _, s := range sockets {
		if s.Local.Addr() != netip.AddrFrom4([4]byte{127, 0, 0, 11}) {
			list = append(list, s.Local)
		}
	}
	slices.SortFunc(list, netip.AddrPort.Compare)
	return slices.Compact(list), err
}
