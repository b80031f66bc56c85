package host

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/diag"
	"skein/overlay/link"
)

// PortUse is a port of the node that a process listens on, or that a container publishes through a bridge.
type PortUse struct {
	Protocol string
	Port     uint16
	Holder   string // name of the process, or what else it is
	PID      int    // 0: no process, or not to be seen
}

// Protocol returns the IP protocol number of tcp (the default), udp or sctp.
func Protocol(name string) (byte, bool) {
	switch name {
	case "tcp", "":
		return unix.IPPROTO_TCP, true
	case "udp":
		return unix.IPPROTO_UDP, true
	case "sctp":
		return unix.IPPROTO_SCTP, true
	}
	return 0, false
}

// SCTP reports whether the kernel can publish SCTP ports.
func (h *Host) SCTP() bool {
	_, err := h.NS.ReadSysctl("netfilter/nf_conntrack_sctp_timeout_established")
	return err == nil
}

// Listeners lists the listening ports that match, with their processes. It walks /proc if one of the sockets is new.
func (h *Host) Listeners(match func(protocol string, port uint16) bool) ([]PortUse, error) {
	listeners, err := link.Listeners(h.NS)
	if err != nil {
		return nil, err
	}
	var out []PortUse
	var inodes []uint32
	for _, l := range listeners {
		if match(l.Protocol, l.Port) {
			out = append(out, PortUse{Protocol: l.Protocol, Port: l.Port})
			inodes = append(inodes, l.Inode)
		}
	}
	owners := h.owners.of(inodes)
	for i, inode := range inodes {
		out[i].Holder, out[i].PID = cmp.Or(owners[inode].name, UnknownHolder), owners[inode].pid
	}
	return out, nil
}

// PortUnbound returns nil if no process holds the port at an address. Otherwise the error names the process.
func (h *Host) PortUnbound(proto string, at netip.Addr, port uint16) error {
	err := h.NS.Do(func() error { return tryBind(proto, at, port) })
	switch {
	case err == nil || errors.Is(err, unix.EPROTONOSUPPORT): // no process of this node speaks the protocol
		return nil
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return fmt.Errorf("cannot assign requested address: %s is not an address of this node: %w", at, errdefs.ErrInvalidArgument)
	case !errors.Is(err, unix.EADDRINUSE):
		return fmt.Errorf("check the port: %w", err)
	}
	if inode, ok := listenInode(h.NS, proto, at, port); ok {
		if o := h.owners.of([]uint32{inode})[inode]; o.pid != 0 {
			return fmt.Errorf("address already in use: %s (pid %d) of this host listens on it: %w", o.name, o.pid, errdefs.ErrConflict)
		}
	}
	return fmt.Errorf("address already in use by a process of this host that cannot be seen from here: %w", errdefs.ErrConflict)
}

// tryBind binds a port for a moment, which the kernel refuses exactly if a process holds it.
func tryBind(proto string, at netip.Addr, port uint16) error {
	kind, number := unix.SOCK_STREAM, unix.IPPROTO_TCP
	switch proto {
	case "udp":
		kind, number = unix.SOCK_DGRAM, unix.IPPROTO_UDP
	case "sctp":
		number = unix.IPPROTO_SCTP
	}
	family := unix.AF_INET
	var sa unix.Sockaddr = &unix.SockaddrInet4{Port: int(port), Addr: netip.IPv4Unspecified().As4()}
	if at.Is4() {
		sa = &unix.SockaddrInet4{Port: int(port), Addr: at.As4()}
	} else if at.Is6() {
		family, sa = unix.AF_INET6, &unix.SockaddrInet6{Port: int(port), Addr: at.As16()}
	}
	fd, err := unix.Socket(family, kind|unix.SOCK_CLOEXEC, number)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if family == unix.AF_INET6 {
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1); err != nil {
			return err
		}
	}
	if kind == unix.SOCK_STREAM { // connections that are closing hold nothing
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
			return err
		}
	}
	return unix.Bind(fd, sa)
}

// listenInode finds a listening TCP or bound UDP socket on the port whose address meets at (invalid: any).
func listenInode(ns *link.NS, proto string, at netip.Addr, port uint16) (inode uint32, found bool) {
	const tcpListen, udpUnconnected = "0A", "07"
	state := tcpListen
	if proto == "udp" {
		state = udpUnconnected
	} else {
		proto = "tcp"
	}
	suffix := fmt.Sprintf(":%04X", port)
	_ = ns.Do(func() error {
		for _, file := range []string{proto, proto + "6"} {
			f, err := os.Open("/proc/thread-self/net/" + file)
			if err != nil {
				continue
			}
			sc := bufio.NewScanner(f)
			for sc.Scan() {
				c := strings.Fields(sc.Text())
				if len(c) <= 9 || !strings.HasSuffix(c[1], suffix) || c[3] != state {
					continue
				}
				if local, _ := diag.ProcAddr(c[1]); meets(at, local.Addr()) {
					n, err := strconv.ParseUint(c[9], 10, 32)
					inode, found = uint32(n), err == nil
				}
			}
			f.Close()
		}
		return nil
	})
	return inode, found
}

// meets reports whether sockets bound to the two addresses would get in each other's way.
func meets(a, b netip.Addr) bool {
	if !a.IsValid() || !b.IsValid() || a == b {
		return true
	}
	if a.Is4() && b == netip.IPv6Unspecified() {
		return true // a socket of both families
	}
	return a.Is4() == b.Is4() && (a.IsUnspecified() || b.IsUnspecified())
}
