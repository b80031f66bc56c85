package machine

import (
	"net/netip"

	"skein/overlay/diag"
)

// This file finds the server to which a front end passes its requests. Its calls are too short for any one of them to be seen twice.

func busyServersOf(ns *diag.Namespace) []netip.AddrPort {
	sockets, _ := ns.TCP(diag.Listen, diag.Established) // Without sockets, nothing is reported.
	return busyServers(sockets)
}

// busyServers returns those that have an open call for more than half of the process's own clients.
func busyServers(sockets []diag.Socket) (busy []netip.AddrPort) {
	isServed := map[uint16]bool{}
	for _, s := range sockets {
		if s.State == diag.Listen {
			isServed[s.Local.Port()] = true
		}
	}

	clients := 0
	calls := map[netip.AddrPort]int{}
	for _, s := range sockets {
		switch {
		case s.State == diag.Listen:
		case isServed[s.Local.Port()]:
			clients++
		case isOpenCall(s):
			calls[s.Remote]++
		}
	}

	for server, open := range calls {
		if clients > 0 && 2*open > clients {
			busy = addOnce(busy, server)
		}
	}
	return busy
}

// isOpenCall leaves out a connection that has long only sent, as to a log collector.
func isOpenCall(s diag.Socket) bool {
	hadLastWord := s.SegmentsIn == 0 || s.Sent < s.Received
	return hadLastWord && !s.NeverSent && s.Received < connectWait
}
