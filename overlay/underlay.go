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
	"skein/overlay/wg"
)

// underlay is the network between the nodes. It gives tunnels their local address and their MTU.
type underlay struct {
	cfg      *Config
	host     *host.Host
	paths    *probe.Paths
	ways     *ways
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

// source is the local address of a VXLAN device. Where packets may take the tunnel it is left to their routes.
func (u *underlay) source(encryptedNetwork bool) netip.Addr {
	switch local := u.addr(); {
	case !encryptedNetwork && u.cfg.Encryption == EncryptionOff:
		return local
	case !encryptedNetwork && local.Is6():
		return netip.IPv6Unspecified()
	}
	return netip.IPv4Unspecified()
}

// mtu is what fits into a plain VXLAN packet: the MTU of the underlay's device, or what paths to other nodes carry, less the headers.
func (u *underlay) mtu(local netip.Addr) (int, error) {
	mtu, err := u.host.DeviceMTU(local)
	if err != nil || mtu <= probe.TunnelHeaders(local)+576 {
		return 0, errors.Join(err, fmt.Errorf("no device of this node that can carry tunnels has the address %s: advertise an address that is local", local))
	}
	return u.paths.Fit(min(mtu, 65535)-probe.TunnelHeaders(local), local), nil
}

// tunnelMTU is that of the WireGuard device.
func (u *underlay) tunnelMTU() (int, error) {
	local := u.addr()
	plain, err := u.mtu(local)
	return u.floorMTU(plain-wg.Overhead(local)) + probe.TunnelHeaders(local), err
}

// deviceMTU is that of a VXLAN device with a source: the wish, 0 for none, unless less fits.
func (u *underlay) deviceMTU(source netip.Addr, wish int) (mtu int, err error) {
	switch {
	case source.IsUnspecified():
		mtu, err = u.tunnelMTU()
		mtu = min(mtu-probe.TunnelHeaders(source), cmp.Or(wish, mtu))
	case wish == 0:
		mtu, err = u.mtu(source)
	default:
		mtu = u.paths.Fit(wish, source)
	}
	return u.floorMTU(mtu), err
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
func (u *underlay) ensureVXLAN(to *link.Conn, name string, nw *Network) (index, mtu int, err error) {
	local, vni := u.source(nw.Encrypted), nw.VNI
	if mtu, err = u.deviceMTU(local, nw.MTU); err != nil {
		return 0, 0, err
	}
	want := link.Link{Name: name, Kind: "vxlan", VNI: vni, Local: local, Port: u.cfg.DataPort, MAC: ident.NodeMAC(vni, u.cfg.Self.Index), MTU: mtu, Up: true}
	have, err := to.Link(name)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return 0, 0, err
	}
	exists := err == nil
	same := have.Local == local || local.IsUnspecified() && !have.Local.IsValid()                    // the kernel does not list that one
	if same || have.Kind == "vxlan" && !nw.Encrypted && to.SetVXLANLocal(have.Index, local) == nil { // it refuses another family
		have.Local = local
	}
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
	err = u.host.Conn.AddVXLAN(link.VXLAN{End: link.End{NS: to.NS, Name: name, MAC: want.MAC, MTU: mtu}, VNI: vni, Local: local, Port: u.cfg.DataPort, Privileged: nw.Encrypted})
	if err != nil {
		return 0, 0, err
	}
	if have, err = to.Link(name); err != nil {
		return 0, 0, err
	}
	return have.Index, mtu, to.NS.Sysctl(noFilter)
}
