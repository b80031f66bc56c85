package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/probe"
)

// underlay is the network between the nodes. It gives tunnels their local address and their MTU.
type underlay struct {
	cfg      *Config
	host     *host.Host
	paths    *probe.Paths
	override netip.Addr // Options.Underlay
	private  netip.Addr // behind 1:1 NAT, where the advertised address is on no device
}

// addr is the local address of tunnels.
func (u *underlay) addr() netip.Addr { return cmp.Or(u.override, u.private, u.cfg.Self.Underlay) }

// locate finds out whether the node is behind NAT: what it sends towards its own address then has another source.
func (u *underlay) locate() {
	if u.private = u.host.SourceFor(u.cfg.Self.Underlay); u.private == u.cfg.Self.Underlay {
		u.private = netip.Addr{}
	}
}

// mtu is what fits into a tunnel packet: the MTU of the underlay's device, or what paths to other nodes carry, less the headers.
func (u *underlay) mtu(local netip.Addr) (int, error) {
	mtu, err := u.host.DeviceMTU(local)
	if err != nil || mtu <= probe.TunnelHeaders(local)+576 {
		return 0, errors.Join(err, fmt.Errorf("no device of this node that can carry tunnels has the address %s: advertise an address that is local", local))
	}
	return u.floorMTU(u.paths.Fit(min(mtu, 65535)-probe.TunnelHeaders(local), local)), nil
}

// minMTU6 is what every IPv6 link carries (RFC 8200 section 5): the kernel takes IPv6 off a device with less.
const minMTU6 = 1280

// floorMTU raises mtu to the minimum of IPv6 if the cluster uses IPv6. Tunnel packets are then fragmented.
func (u *underlay) floorMTU(mtu int) int {
	if u.cfg.MeshPool6.IsValid() {
		return max(mtu, minMTU6)
	}
	return mtu
}

// ensureVXLAN makes the device where to lives, or makes it again when it is not as it should be. Its UDP socket is the node's.
func (u *underlay) ensureVXLAN(to *link.Conn, name string, vni uint32, mtu int) (index, gotMTU int, err error) {
	local := u.addr()
	if mtu == 0 {
		if mtu, err = u.mtu(local); err != nil {
			return 0, 0, err
		}
	}
	mtu = u.floorMTU(u.paths.Fit(mtu, local))
	want := link.Link{Name: name, Kind: "vxlan", VNI: vni, Local: local, Port: u.cfg.DataPort, MAC: ident.NodeMAC(vni, u.cfg.Self.Index), MTU: mtu, Up: true}
	have, err := to.Link(name)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return 0, 0, err
	}
	exists := err == nil
	want.Index, want.Master, want.Alias = have.Index, have.Master, have.Alias
	noFilter := map[string]string{"ipv4/conf/" + name + "/rp_filter": "0"}
	if exists && have == want {
		return have.Index, mtu, to.NS.Sysctl(noFilter)
	}
	if same := want; exists {
		if same.MTU = have.MTU; have == same { // what hangs on it stays
			return have.Index, mtu, errors.Join(to.SetMTU(have.Index, mtu), to.NS.Sysctl(noFilter))
		}
		if err := to.DelLink(name); err != nil {
			return 0, 0, err
		}
	}
	err = u.host.Conn.AddVXLAN(link.VXLAN{End: link.End{NS: to.NS, Name: name, MAC: want.MAC, MTU: mtu}, VNI: vni, Local: local, Port: u.cfg.DataPort})
	if err != nil {
		return 0, 0, err
	}
	if have, err = to.Link(name); err != nil {
		return 0, 0, err
	}
	return have.Index, mtu, to.NS.Sysctl(noFilter)
}
