package host

import (
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/nft"
)

// PortFlows ends UDP and SCTP flows to published ports whose target changed. Each packet of a client would otherwise keep the old
// conntrack entry alive. Not safe for concurrent use.
type PortFlows struct {
	host    *Host
	changed map[string]bool // by nft.PortKey, since the last EndStale
}

// NewPortFlows returns PortFlows without changed ports.
func NewPortFlows(h *Host) *PortFlows { return &PortFlows{host: h} }

// Note records the ports that were just written to sets whose keys end with an nft.PortKey. TCP clients reconnect by themselves.
func (p *PortFlows) Note(sets ...*nft.Set) {
	for _, s := range sets {
		for k := range s.Written() {
			if port := k[len(k)-len(nft.PortKey(0, 0)):]; port[0] != unix.IPPROTO_TCP {
				if p.changed == nil {
					p.changed = map[string]bool{}
				}
				p.changed[port] = true
			}
		}
	}
}

// EndStale ends the flows to the recorded ports for which stale returns true.
func (p *PortFlows) EndStale(stale func(nft.Flow) bool) error {
	if len(p.changed) == 0 {
		return nil
	}
	addrs, err := p.host.Conn.Addrs()
	if err != nil {
		return err
	}
	here := make(map[netip.Addr]bool, len(addrs))
	for _, a := range addrs {
		here[a.Prefix.Addr()] = true
	}
	_, err = p.host.NFT.EndFlowsTo(func(f nft.Flow) bool {
		return (here[f.Server.Addr()] || f.Server.Addr().IsLoopback()) && stale(f)
	}, slices.Collect(maps.Keys(p.changed))...)
	if err == nil {
		p.changed = nil
	}
	return err
}
