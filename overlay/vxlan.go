package overlay

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// ensureVXLAN gives a network its VXLAN device in the namespace of conn. An existing device is changed in place if possible, because
// a new one loses the routes and neighbour entries of the old.
func (u *underlay) ensureVXLAN(conn *link.Conn, name string, nw *Network) (index, mtu int, err error) {
	local := u.source(nw.Encrypted)
	mtu, err = u.deviceMTU(local, nw.MTU)
	if err != nil {
		return 0, 0, err
	}

	have, err := conn.Link(name)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return 0, 0, err
	}
	exists := err == nil
	have.Local = updateVXLANSource(conn, have, local, nw.Encrypted)

	want := link.Link{
		Name:  name,
		Kind:  "vxlan",
		VNI:   nw.VNI,
		Local: local,
		Port:  u.cfg.DataPort,
		MAC:   ident.NodeMAC(nw.VNI, u.cfg.Self.Index),
		MTU:   mtu,
		Up:    true,

		// These are not set here, so any value is right.
		Index:  have.Index,
		Master: have.Master,
		Alias:  have.Alias,
	}

	if exists {
		if have == want {
			return have.Index, mtu, disableReversePathFilter(conn, name)
		}
		if equalExceptMTU(have, want) {
			mtuErr := conn.SetMTU(have.Index, mtu)
			filterErr := disableReversePathFilter(conn, name)
			return have.Index, mtu, errors.Join(mtuErr, filterErr)
		}
		if err := conn.DelLink(name); err != nil {
			return 0, 0, err
		}
	}

	created, err := u.createVXLAN(conn, want, nw.Encrypted)
	if err != nil {
		return 0, 0, err
	}
	return created.Index, mtu, disableReversePathFilter(conn, name)
}

// updateVXLANSource tries to give a device the local address want, and returns the one that it has afterwards.
func updateVXLANSource(conn *link.Conn, device link.Link, want netip.Addr, encryptedNetwork bool) netip.Addr {
	// The kernel lists no address for a device that has the unspecified one.
	bothUnspecified := want.IsUnspecified() && !device.Local.IsValid()
	if device.Local == want || bothUnspecified {
		return want
	}
	if device.Kind != "vxlan" || encryptedNetwork {
		return device.Local
	}

	if err := conn.SetVXLANLocal(device.Index, want); err != nil {
		// The kernel refuses an address of another family. The caller then replaces the device.
		return device.Local
	}
	return want
}

// createVXLAN creates a device in the namespace of conn. It does so from the node's namespace, so that the UDP socket stays there.
func (u *underlay) createVXLAN(conn *link.Conn, want link.Link, encryptedNetwork bool) (link.Link, error) {
	err := u.host.Conn.AddVXLAN(link.VXLAN{
		End:        link.End{NS: conn.NS, Name: want.Name, MAC: want.MAC, MTU: want.MTU},
		VNI:        want.VNI,
		Local:      want.Local,
		Port:       want.Port,
		Privileged: encryptedNetwork,
	})
	if err != nil {
		return link.Link{}, err
	}
	return conn.Link(want.Name)
}

func equalExceptMTU(a, b link.Link) bool {
	a.MTU = b.MTU
	return a == b
}

func disableReversePathFilter(conn *link.Conn, device string) error {
	return conn.NS.Sysctl(map[string]string{"ipv4/conf/" + device + "/rp_filter": "0"})
}
