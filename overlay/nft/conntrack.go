package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// Attributes of ctnetlink that we use (linux/netfilter/nfnetlink_conntrack.h).
const (
	ctGet            = unix.NFNL_SUBSYS_CTNETLINK<<8 | 1
	ctDelete         = unix.NFNL_SUBSYS_CTNETLINK<<8 | 2
	ctGetStats       = unix.NFNL_SUBSYS_CTNETLINK<<8 | 5
	ctaTupleOrig     = 1
	ctaTupleReply    = 2
	ctaProtoinfo     = 4
	ctaProtoinfoTCP  = 1
	ctaTCPState      = 1
	ctEstablishedTCP = 3
	ctCloseWaitTCP   = 5
	ctaStatus        = 3
	ctaStatusMask    = 26
	ctDstNAT         = 1 << 5 // in ctaStatus
	ctaZone          = 18
	ctaFilter        = 25
	ctaTupleIP       = 1
	ctaTupleProto    = 2
	ctaV4Src         = 1
	ctaV4Dst         = 2
	ctaV6Src         = 3
	ctaV6Dst         = 4
	ctaProtoNum      = 1
	ctaSrcPort       = 2
	ctaDstPort       = 3
	ctaFilterOrig    = 1
	ctaFilterReply   = 2
	ctaFilterIPSrc   = 1 << 0
	ctaFilterProto   = 1 << 3
	ctaFilterDstPort = 1 << 5
	ctaGlobalEntries = 1
)

// Flow is a connection tracking entry: who asked whom, and who answers.
type Flow struct {
	Protocol       byte
	Client, Server netip.AddrPort // as the client knows them
	Backend        netip.Addr
	BackendPort    uint16
	Open           bool // of TCP: neither side has reset it, nor have both closed it
}

// Dealt reports whether the client knows the backend by another address.
func (f Flow) Dealt() bool { return f.Server.Addr() != f.Backend }

// ForgetFlows deletes the connection tracking entries whose answers come from one of addrs, and counts them. With protocol not zero only
// entries of that protocol. Any number of addresses costs one search.
func (s *Syncer) ForgetFlows(protocol byte, addrs ...netip.Addr) (int, error) {
	if len(addrs) == 0 {
		return 0, nil
	}
	gone := addrSet(addrs)
	ended, err := s.endFlows(flowsOf(addrs), func(f Flow) bool { return gone[f.Backend] && (protocol == 0 || f.Protocol == protocol) })
	return len(ended), err
}

// EndAnyFlows deletes all entries that which is true for, and returns them.
func (s *Syncer) EndAnyFlows(which func(Flow) bool) ([]Flow, error) {
	return s.endFlows(allFlows(), which)
}

// EndFlowsTo is EndAnyFlows for entries of clients that sent to one of ports, at whatever address. Ports are as PortKey has them.
func (s *Syncer) EndFlowsTo(which func(Flow) bool, ports ...string) ([]Flow, error) {
	if len(ports) == 0 {
		return nil, nil
	}
	asked := make(map[string]bool, len(ports))
	for _, p := range ports {
		asked[p] = true
	}
	var ended []Flow
	for _, req := range flowsTo(ports) {
		more, err := s.endFlows(req, func(f Flow) bool { return asked[PortKey(f.Protocol, f.Server.Port())] && which(f) })
		if ended = append(ended, more...); err != nil {
			return ended, err
		}
	}
	return ended, nil
}

func (s *Syncer) endFlows(req link.Message, which func(Flow) bool) ([]Flow, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.searchFlows(req, which)
}

// searchFlows is endFlows for a caller that holds mu. The kernel's table is one for all namespaces, and walking it takes milliseconds
// even when it is empty, so the namespace's entries are counted first.
func (s *Syncer) searchFlows(req link.Message, which func(Flow) bool) ([]Flow, error) {
	if s.noFlows() {
		return nil, nil
	}
	s.searches++
	var dels []link.Message
	var ended []Flow
	err := s.sock.Dump(req, func(_ uint16, b []byte) error {
		f, del := parseFlow(b)
		if which(f) {
			ended, dels = append(ended, f), append(dels, del)
		}
		return nil
	})
	if errors.Is(err, unix.EINTR) { // the table changed meanwhile; what was seen is what we want to delete
		err = nil
	}
	if err == nil {
		err = s.sock.Do(dels, unix.ENOENT)
	}
	if err != nil {
		return nil, fmt.Errorf("end connections: %w", err)
	}
	return ended, nil
}

// Searches counts how often the syncer had the kernel walk its table of flows.
func (s *Syncer) Searches() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.searches
}

// parseFlow reads an entry of a dump, and makes the message that deletes it.
func parseFlow(b []byte) (f Flow, del link.Message) {
	var id link.Attrs
	for typ, v := range link.Parse(b[4:]) {
		switch typ {
		case ctaTupleOrig:
			f.Client, f.Server, f.Protocol = tuple(v)
		case ctaProtoinfo:
			f.Open = isOpen(v)
		case ctaZone:
			id.Bytes(ctaZone, v)
		case ctaTupleReply:
			// The entry is named by its reply, which has the backend. By the time of the deletion, the client may have opened
			// a new connection from the same port, and only the backend tells that one from this.
			id.Bytes(ctaTupleReply|unix.NLA_F_NESTED, v)
			answers, _, _ := tuple(v)
			f.Backend, f.BackendPort = answers.Addr(), answers.Port()
		}
	}
	return f, link.Message{Type: ctDelete, Body: append([]byte{b[0], unix.NFNETLINK_V0, 0, 0}, id.Encoded()...)}
}

// isOpen reads the state of TCP: ESTABLISHED, FIN_WAIT or CLOSE_WAIT.
func isOpen(info []byte) bool {
	state := link.Attribute(link.Attribute(info, ctaProtoinfoTCP), ctaTCPState)
	return len(state) == 1 && state[0] >= ctEstablishedTCP && state[0] <= ctCloseWaitTCP
}

func allFlows() link.Message {
	return link.Message{Type: ctGet, Body: []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, 0}}
}

// flowsOf asks for the entries of one address, or, since the kernel filters by one only, for all.
func flowsOf(addrs []netip.Addr) link.Message {
	if len(addrs) > 1 {
		return allFlows()
	}
	family, attr := byte(unix.AF_INET), uint16(ctaV4Src)
	if addrs[0].Is6() {
		family, attr = unix.AF_INET6, ctaV6Src
	}
	var req link.Attrs
	req.Nest(ctaTupleReply, nil, func(t *link.Attrs) {
		t.Nest(ctaTupleIP, nil, func(ip *link.Attrs) { ip.Bytes(attr, addrs[0].AsSlice()) })
	})
	req.Nest(ctaFilter, nil, func(f *link.Attrs) { f.U32(ctaFilterReply, ctaFilterIPSrc) })
	return link.Message{Type: ctGet, Body: append([]byte{family, unix.NFNETLINK_V0, 0, 0}, req.Encoded()...)}
}

// flowsTo asks for the entries of one port, which the kernel tells one family at a time, or for all, as flowsOf does.
func flowsTo(ports []string) []link.Message {
	if len(ports) > 1 {
		return []link.Message{allFlows()}
	}
	var a link.Attrs
	a.Nest(ctaTupleOrig, nil, func(t *link.Attrs) {
		t.Nest(ctaTupleProto, nil, func(p *link.Attrs) {
			p.Bytes(ctaProtoNum, []byte(ports[0][:1]))
			p.Bytes(ctaDstPort, []byte(ports[0][4:6]))
		})
	})
	a.Nest(ctaFilter, nil, func(f *link.Attrs) { f.U32(ctaFilterOrig, ctaFilterProto|ctaFilterDstPort) })
	var out []link.Message
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		out = append(out, link.Message{Type: ctGet, Body: append([]byte{family, unix.NFNETLINK_V0, 0, 0}, a.Encoded()...)})
	}
	return out
}

// noFlows says that the namespace has no entries; false when it cannot be told.
func (s *Syncer) noFlows() bool {
	count, known := s.CountFlows()
	return known && count == 0
}

// CountFlows returns the number of entries in the namespace's connection tracking.
func (s *Syncer) CountFlows() (count uint32, known bool) {
	_, b, err := s.sock.Get(link.Message{Type: ctGetStats, Body: []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, 0}})
	if err != nil || len(b) < 4 {
		return 0, false
	}
	entries := link.Attribute(b[4:], ctaGlobalEntries)
	if len(entries) != 4 {
		return 0, false
	}
	return binary.BigEndian.Uint32(entries), true
}

// tuple reads one direction of an entry; ports of protocols without are zero.
func tuple(b []byte) (src, dst netip.AddrPort, proto byte) {
	var from, to netip.Addr
	var sport, dport uint16
	for typ, v := range link.Parse(b) {
		for inner, d := range link.Parse(v) {
			switch {
			case typ == ctaTupleIP && (inner == ctaV4Src || inner == ctaV6Src):
				from, _ = netip.AddrFromSlice(d)
			case typ == ctaTupleIP && (inner == ctaV4Dst || inner == ctaV6Dst):
				to, _ = netip.AddrFromSlice(d)
			case typ == ctaTupleProto && inner == ctaProtoNum && len(d) == 1:
				proto = d[0]
			case typ == ctaTupleProto && inner == ctaSrcPort && len(d) == 2:
				sport = binary.BigEndian.Uint16(d)
			case typ == ctaTupleProto && inner == ctaDstPort && len(d) == 2:
				dport = binary.BigEndian.Uint16(d)
			}
		}
	}
	return netip.AddrPortFrom(from, sport), netip.AddrPortFrom(to, dport), proto
}
