package link

import (
	"encoding/binary"
	"testing"

	"golang.org/x/sys/unix"
)

// The kernel deletes the neighbours that it made itself in bursts. However many they are, they are no change.
func TestMonitorIgnoresExpiredNeighbours(t *testing.T) {
	ns, c := testNS(t)
	sender, err := OpenSocket(ns, unix.NETLINK_ROUTE)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	const overflow = monitorBuffer / 64
	for _, tc := range []struct {
		name       string
		typ, state uint16
		family     byte
		times      int
		changed    bool
	}{
		{"multicast entries expire", unix.RTM_DELNEIGH, unix.NUD_NOARP, unix.AF_INET6, overflow, false},
		{"stale entries expire", unix.RTM_DELNEIGH, unix.NUD_STALE, unix.AF_INET, overflow, false},
		{"one of ours is deleted", unix.RTM_DELNEIGH, unix.NUD_FAILED, unix.AF_INET, 1, true},
		{"one of ours is replaced", unix.RTM_NEWNEIGH, unix.NUD_STALE, unix.AF_INET, 1, true},
		{"a forwarding entry is deleted", unix.RTM_DELNEIGH, unix.NUD_NOARP, unix.AF_BRIDGE, 1, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m, err := NewMonitor(c, func(Link) bool { return true })
			if err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			// Entries expire after a minute, so the test sends the kernel's words to the group itself.
			notification := make([]byte, unix.NLMSG_HDRLEN)
			binary.NativeEndian.PutUint16(notification[4:], tc.typ)
			notification = append(notification, ndmsg(tc.family, 1, tc.state, 0)...)
			for range tc.times {
				if err := unix.Sendto(sender.fd, notification, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_NEIGH}); err != nil {
					t.Fatal(err)
				}
			}
			if got := m.Changed(); got != tc.changed {
				t.Errorf("Changed() = %v, want %v", got, tc.changed)
			}
		})
	}
}
