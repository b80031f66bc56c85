package overlay

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"

	"skein/overlay/host"
)

// Facts describe the node's surroundings, with which cluster networks must not conflict. All lists are sorted.
type Facts struct {
	Routes []FactRoute
	Ports  []PortUse
	// UnderlayMTU is that of the device that carries tunnels; 0: not known.
	UnderlayMTU int
	// NoSession are the nodes with which this one should have a WireGuard session, and has none.
	NoSession []uint32
	// PathMTU is the largest packet, outer headers included, that reaches all nodes that were tried; 0: not known. PathPeer is the index of
	// the one for which that is the largest.
	PathMTU  int
	PathPeer uint32
	// Unheard are the nodes from which no tunnel packet arrives, Unreached those whose packets arrive and that this node's do not reach.
	Unheard, Unreached []uint32
	// Encryption is that of the config, and Unswitched are the nodes to which the way that it starts to use has carried nothing yet.
	Encryption Encryption
	Unswitched []uint32
	// TunnelErr says why there is no WireGuard tunnel.
	TunnelErr error
	// MeshPool is that of the config.
	MeshPool netip.Prefix
}

// FactRoute is a route of the node that Skein did not create.
type FactRoute = host.Route

// PortUse is a port of the node that a process or a standalone container has.
type PortUse = host.PortUse

// Facts looks at the node. It costs some system calls, and a walk through /proc when a process has opened a port since the last time.
func (d *Driver) Facts() (Facts, error) {
	var f Facts
	var err error
	if f.Routes, err = d.host.Routes(); err != nil {
		return f, fmt.Errorf("list this node's routes: %w", err)
	}
	f.PathMTU, f.PathPeer = d.paths.MTU()
	f.Unheard, f.Unreached = d.watcher.Silent()
	if f.Ports, err = d.usedPorts(); err != nil {
		return f, fmt.Errorf("list this node's ports: %w", err)
	}
	f.NoSession = d.encryption.tunnel.Missing()
	d.mu.Lock()
	defer d.mu.Unlock()
	f.Encryption, f.Unswitched, f.TunnelErr = d.cfg.Encryption, d.underlay.ways.unswitched(), d.encryption.err
	f.MeshPool = d.cfg.MeshPool
	if d.have {
		if mtu, err := d.host.DeviceMTU(d.underlay.addr()); err == nil {
			f.UnderlayMTU = mtu
		}
	}
	return f, nil
}

// usedPorts lists the ports that processes listen on and that containers publish through bridges, each once.
func (d *Driver) usedPorts() ([]PortUse, error) {
	out, err := d.host.Listeners(func(string, uint16) bool { return true })
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	out = append(out, d.bridges.Published()...)
	d.mu.Unlock()
	slices.SortFunc(out, func(a, b PortUse) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Holder, b.Holder), cmp.Compare(a.PID, b.PID))
	})
	return slices.CompactFunc(out, func(a, b PortUse) bool { return a.Protocol == b.Protocol && a.Port == b.Port }), nil
}

// HostRoutes lists the prefixes that lead elsewhere from this node: those of others' routes, and the mesh's.
func (d *Driver) HostRoutes() ([]netip.Prefix, error) {
	routes, err := d.host.Routes()
	if err != nil {
		return nil, fmt.Errorf("routes of this node: %w", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []netip.Prefix
	if d.have {
		out = append(out, d.cfg.MeshPool)
	}
	for _, r := range routes {
		out = append(out, r.Prefix)
	}
	return out, nil
}

// NodeAddrs lists, sorted, the addresses from which a process of this node may reach other nodes.
func (d *Driver) NodeAddrs() ([]netip.Addr, error) { return d.host.Addrs() }

// SCTP reports whether this node's kernel can publish SCTP ports.
func (d *Driver) SCTP() bool { return d.host.SCTP() }

// PortFree reports whether a container may be published on a port at an address of this node (0.0.0.0 or ::: at all of the family). The
// error, a conflict or an invalid argument, names who holds it. Ports of other containers are for the caller to keep apart.
func (d *Driver) PortFree(proto string, at netip.Addr, port uint16) error {
	d.mu.Lock()
	name, ok := d.mesh.holder(proto, port)
	d.mu.Unlock()
	if ok {
		return fmt.Errorf("%s publishes it in the cluster: %w", name, errdefs.ErrConflict)
	}
	return d.PortUnbound(proto, at, port)
}

// PortUnbound is like PortFree, but looks only at the processes of this node.
func (d *Driver) PortUnbound(proto string, at netip.Addr, port uint16) error {
	return d.host.PortUnbound(proto, at, port)
}
