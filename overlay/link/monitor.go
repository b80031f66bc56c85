package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sys/unix"
)

// monitorBuffer bounds the notifications that wait for a Monitor, in bytes. More than that counts as a change.
const monitorBuffer = 256 << 10

// Monitor reports whether devices, addresses, routes, rules or announced settings of a namespace changed. The kernel's notifications wait
// in a socket until Changed is called, so they wake nobody. Not safe for concurrent use.
type Monitor struct {
	conn       *Conn
	events     *Socket
	neighbours func(Link) bool
	relevant   map[int]bool // answers of neighbours, by device
}

// NewMonitor watches the namespace of c. Neighbours and forwarding entries count on the devices for which neighbours returns true, and on
// none if it is nil: where the kernel learns them, they change all the time.
func NewMonitor(c *Conn, neighbours func(Link) bool) (*Monitor, error) {
	s, err := OpenSocket(c.NS, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	groups := []int{unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
		unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV6_NETCONF}
	if neighbours != nil {
		groups = append(groups, unix.RTNLGRP_NEIGH)
	}
	err = errors.Join(unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, monitorBuffer), attachFilter(s.fd, dropExpired()))
	for _, g := range groups {
		err = errors.Join(err, unix.SetsockoptInt(s.fd, unix.SOL_NETLINK, unix.NETLINK_ADD_MEMBERSHIP, g))
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("subscribe to network changes: %w", err)
	}
	return &Monitor{conn: c, events: s, neighbours: neighbours, relevant: map[int]bool{}}, nil
}

// Close ends the subscription.
func (m *Monitor) Close() { m.events.Close() }

// Changed reports whether something may have changed since the last call of it or of ChangedOn.
func (m *Monitor) Changed() bool {
	anything, _ := m.ChangedOn()
	return anything
}

// ChangedOn is Changed, and also reports whether the change may concern rules, or the routes and neighbours of one of the devices.
func (m *Monitor) ChangedOn(devices ...int) (anything, onDevices bool) {
	b := make([]byte, 256)         // the rest of a notification is of no interest
	for range monitorBuffer / 64 { // more than can wait: a flood does not hold the caller
		n, _, err := unix.Recvfrom(m.events.fd, b, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			return anything, onDevices
		}
		var typ uint16
		device := anyDevice // after an error, notifications were lost
		if err == nil {
			typ, device = subjectOf(b[:n])
		}
		isSetting := typ == unix.RTM_NEWNETCONF || typ == unix.RTM_DELNETCONF
		if !isSetting && (device == anyDevice || slices.Contains(devices, device)) {
			onDevices = true
		}
		if typ == unix.RTM_NEWNEIGH || typ == unix.RTM_DELNEIGH {
			anything = anything || m.hasNeighbours(device)
		} else {
			anything = true
			clear(m.relevant)
		}
	}
	return true, true
}

const anyDevice = 0

// subjectOf returns the type of a notification, and the only device that it concerns or anyDevice.
func subjectOf(notification []byte) (typ uint16, device int) {
	if len(notification) < unix.NLMSG_HDRLEN+unix.SizeofRtMsg {
		return 0, anyDevice
	}
	typ = binary.NativeEndian.Uint16(notification[typeOffset:])
	body := notification[unix.NLMSG_HDRLEN:]
	switch typ {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK, unix.RTM_NEWADDR, unix.RTM_DELADDR, unix.RTM_NEWNEIGH, unix.RTM_DELNEIGH:
		return typ, int(u32(body[4:]))
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		// A program's route may have replaced that of another device. The kernel only adds and deletes routes along with their device.
		byKernel := u32(notification[portOffset:]) == 0
		if index := Attribute(body[unix.SizeofRtMsg:], unix.RTA_OIF); byKernel && index != nil {
			return typ, int(u32(index))
		}
	}
	return typ, anyDevice
}

// Offsets in a notification, and instructions of a socket filter.
const (
	typeOffset   = 4
	portOffset   = 12
	familyOffset = unix.NLMSG_HDRLEN
	stateOffset  = unix.NLMSG_HDRLEN + 8

	loadByte = unix.BPF_LD | unix.BPF_B | unix.BPF_ABS
	loadHalf = unix.BPF_LD | unix.BPF_H | unix.BPF_ABS
	loadWord = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	ifEqual  = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
)

// filterHalf is a number as a filter sees it. That loads numbers in network byte order, and netlink writes them in the machine's.
func filterHalf(v uint16) uint32 {
	return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, v)))
}

func filterWord(v uint32) uint32 {
	return binary.BigEndian.Uint32(binary.NativeEndian.AppendUint32(nil, v))
}

// IgnoreOwnRoutes has the kernel keep quiet about the routes that are written through the monitor's Conn.
func (m *Monitor) IgnoreOwnRoutes() error {
	dropOwn := []unix.SockFilter{
		{Code: loadWord, K: portOffset},
		{Code: ifEqual, K: filterWord(m.conn.Port()), Jf: 4}, // else go on behind
		{Code: loadHalf, K: typeOffset},
		{Code: ifEqual, K: filterHalf(unix.RTM_NEWROUTE), Jt: 1}, // drop
		{Code: ifEqual, K: filterHalf(unix.RTM_DELROUTE), Jf: 1}, // else go on behind
		{Code: unix.BPF_RET, K: 0},
	}
	if err := attachFilter(m.events.fd, append(dropOwn, dropExpired()...)); err != nil {
		return fmt.Errorf("filter notifications of network changes: %w", err)
	}
	return nil
}

// dropExpired has the kernel keep quiet about deleted neighbours that it made itself. It deletes them in bursts, one for each new device,
// which would overflow the socket. Ours are permanent, or failed once somebody deletes them.
func dropExpired() []unix.SockFilter {
	return []unix.SockFilter{
		{Code: loadHalf, K: typeOffset},
		{Code: ifEqual, K: filterHalf(unix.RTM_DELNEIGH), Jf: 5}, // else keep
		{Code: loadByte, K: familyOffset},
		{Code: ifEqual, K: unix.AF_BRIDGE, Jt: 3}, // keep
		{Code: loadHalf, K: stateOffset},
		{Code: ifEqual, K: filterHalf(unix.NUD_NOARP), Jt: 2}, // drop
		{Code: ifEqual, K: filterHalf(unix.NUD_STALE), Jt: 1}, // drop
		{Code: unix.BPF_RET, K: math.MaxUint32},
		{Code: unix.BPF_RET, K: 0},
	}
}

func attachFilter(fd int, filter []unix.SockFilter) error {
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}

func (m *Monitor) hasNeighbours(device int) bool {
	relevant, known := m.relevant[device]
	if !known {
		l, err := m.conn.LinkByIndex(device)
		relevant = err != nil || m.neighbours(l)
		m.relevant[device] = relevant
	}
	return relevant
}
