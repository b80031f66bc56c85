package bridge

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"skein/overlay/host"
	"skein/overlay/nft"
)

const tableName = "skein_bridge"

// familyTable is one family of skein_bridge; no table: there is no bridge with that family.
type familyTable struct {
	table    *nft.Table
	params   []nft.BridgeParams // nil after single changes
	filtered bool
}

// ApplyPorts publishes exactly the ports of the attached endpoints.
func (n *Networks) ApplyPorts() error {
	if !n.portsChanged {
		return nil
	}
	// A port that a process has taken meanwhile must not fail other containers: Repair reports it and tries again.
	_ = n.applyRelays()
	var err error
	for i, t := range n.tables {
		if t.table != nil {
			n.fillPorts(t.table, i == 1)
			err = errors.Join(err, n.sync(t.table, false))
		}
	}
	n.portsChanged = err != nil
	return err
}

// changeTables applies nft.AddBridge or nft.RemoveBridge, and builds a table anew where that is not enough.
func (n *Networks) changeTables(b Network, change func(*nft.Table, nft.BridgeParams) bool) (err error) {
	for _, six := range []bool{false, true} {
		t := &n.tables[btoi(six)]
		p, ok := b.params(six)
		if !ok {
			continue
		}
		if t.params = nil; t.table != nil && change(t.table, p) {
			err = errors.Join(err, n.sync(t.table, false))
		} else {
			err = errors.Join(err, n.applyTable(six, false))
		}
	}
	return err
}

// applyTables writes table skein_bridge of both families, or deletes it where there is no bridge.
func (n *Networks) applyTables(full bool) error {
	return errors.Join(n.applyTable(false, full), n.applyTable(true, full))
}

func (n *Networks) applyTable(six, full bool) error {
	params := n.Params(six)
	family, t := byte(nft.IPv4), &n.tables[btoi(six)]
	if six {
		family = nft.IPv6
	}
	if len(params) == 0 {
		if t.table == nil && !full {
			return nil
		}
		t.table = nil
		return n.host.NFT.Delete(family, tableName)
	}
	filtered := six && n.filtersBridges(six)
	if t.table == nil || filtered != t.filtered || !slices.Equal(params, t.params) {
		if t.table != nil {
			n.host.NFT.Forget(t.table)
		}
		t.table, t.params, t.filtered = nft.BridgeTable(six, filtered, params), params, filtered
	}
	n.fillPorts(t.table, six)
	return n.sync(t.table, full)
}

func (n *Networks) sync(t *nft.Table, full bool) error {
	_, err := n.host.NFT.Sync(t, full)
	n.flows.Note(t.Set("ports"), t.Set("host_ports"))
	return err
}

// filtersBridges reports whether the kernel shows the frames on bridges to the tables of a family (br_netfilter). It may change at any time.
func (n *Networks) filtersBridges(six bool) bool {
	key := "bridge/bridge-nf-call-iptables"
	if six {
		key = "bridge/bridge-nf-call-ip6tables"
	}
	v, err := n.host.NS.ReadSysctl(key)
	return err == nil && v == "1"
}

// Params returns what the rules of a family's table are built from.
func (n *Networks) Params(six bool) []nft.BridgeParams {
	var out []nft.BridgeParams
	for _, b := range n.byID {
		if p, ok := b.params(six); ok {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b nft.BridgeParams) int { return strings.Compare(a.Device, b.Device) })
	return out
}

// params returns false for a network that has no rules in the family.
func (b Network) params(six bool) (nft.BridgeParams, bool) {
	p := nft.BridgeParams{Device: b.Name, Subnet: b.Subnet4.Masked(), Internal: b.Internal, Separate: b.Separate, Plain: b.Plain,
		Source: b.Host4, Routed: b.Mode4 == ModeRouted, Unprotected: b.Mode4 == ModeUnprotected, Trusted: b.Trusted}
	if six {
		p.Subnet, p.Source, p.Routed, p.Unprotected = b.Subnet6.Masked(), b.Host6, b.Mode6 == ModeRouted, b.Mode6 == ModeUnprotected
	}
	return p, p.Subnet.IsValid() && b.Macvlan == nil
}

func (n *Networks) fillPorts(t *nft.Table, six bool) {
	ports, hostPorts, targets := map[string]string{}, map[string]string{}, map[string]string{}
	for _, endpoints := range n.endpoints {
		for _, l := range endpoints {
			b := n.byID[l.BridgeID]
			routed := !six && b.Mode4 == ModeRouted || six && b.Mode6 == ModeRouted
			for _, p := range l.Ports {
				a := l.addr(six)
				if p.HostIP.Is6() != six || !a.IsValid() {
					continue
				}
				proto, _ := host.Protocol(p.Protocol)
				to := nft.AddrPort(a, p.Target)
				switch {
				case routed:
					targets[nft.TargetKey(a, proto, p.Target)] = ""
				case p.HostIP.IsValid() && !p.HostIP.IsUnspecified():
					hostPorts[nft.TargetKey(p.HostIP, proto, p.Published)] = to
				default:
					ports[nft.PortKey(proto, p.Published)] = to
				}
			}
		}
	}
	t.Set("ports").Replace(ports)
	t.Set("host_ports").Replace(hostPorts)
	t.Set("targets").Replace(targets)
}

// Published lists the ports of the node that containers publish.
func (n *Networks) Published() []host.PortUse {
	var out []host.PortUse
	for id, endpoints := range n.endpoints {
		for _, l := range endpoints {
			for _, p := range l.Ports {
				if p.Published != 0 { // else it is reached at the container's address
					out = append(out, host.PortUse{Protocol: cmp.Or(p.Protocol, "tcp"), Port: p.Published, Holder: "container " + id[:min(12, len(id))]})
				}
			}
		}
	}
	return out
}

// Stale reports whether a new flow to the same port of the node would go elsewhere than f does.
func (n *Networks) Stale(f nft.Flow) bool {
	at, six := f.Server.Addr(), btoi(f.Server.Addr().Is6())
	port := nft.PortKey(f.Protocol, f.Server.Port())
	to := ""
	if t := n.tables[six].table; t != nil {
		if to = t.Set("host_ports").Get(nft.TargetKey(at, f.Protocol, f.Server.Port())); to == "" {
			to = t.Set("ports").Get(port)
		}
	}
	if to == "" {
		return f.Dealt()
	}
	return to != nft.AddrPort(f.Backend, f.BackendPort)
}
