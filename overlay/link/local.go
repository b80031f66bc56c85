package link

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// NoAddr is the kernel's word for an address that a device does not have.
const NoAddr = unix.EADDRNOTAVAIL

// DelAddr takes an address off a device.
func DelAddr(dev int, p netip.Prefix) Message {
	m := AddAddr(dev, p)
	return Message{Type: unix.RTM_DELADDR, Body: m.Body}
}

// SetIsolated is the request that keeps a bridge's port from other ports of that kind, or lets it reach them.
func SetIsolated(dev int, isolated bool) Message {
	body := Attrs{b: ifinfo(dev, 0, 0)}
	body.b[0] = unix.AF_BRIDGE
	var v uint8
	if isolated {
		v = 1
	}
	body.Nest(unix.IFLA_PROTINFO, nil, func(p *Attrs) { p.U8(unix.IFLA_BRPORT_ISOLATED, v) })
	return Message{Type: unix.RTM_SETLINK, Body: body.b}
}

// Modes of a macvlan device.
const (
	MacvlanPrivate  = 1
	MacvlanVEPA     = 2
	MacvlanBridge   = 4
	MacvlanPassthru = 8
)

// AddMacvlan makes a station of its own on the device parent of the connection's namespace. The end is born in e.NS and is down.
func (c *Conn) AddMacvlan(e End, parent int, mode uint32) error {
	return c.addChild(e, parent, "macvlan", func(d *Attrs) { d.U32(unix.IFLA_MACVLAN_MODE, mode) })
}

// AddIPvlan is AddMacvlan for a device that shares the MAC address of its parent.
func (c *Conn) AddIPvlan(e End, parent int, mode, flags uint16) error {
	return c.addChild(e, parent, "ipvlan", func(d *Attrs) {
		d.Bytes(unix.IFLA_IPVLAN_MODE, binary.NativeEndian.AppendUint16(nil, mode))
		d.Bytes(unix.IFLA_IPVLAN_FLAGS, binary.NativeEndian.AppendUint16(nil, flags))
	})
}

func (c *Conn) addChild(e End, parent int, kind string, data func(*Attrs)) error {
	body := Attrs{b: ifinfo(0, 0, 0)}
	e.attrs(&body)
	body.U32(unix.IFLA_LINK, uint32(parent))
	err := c.addLink(body, kind, data)
	if err != nil {
		return fmt.Errorf("create %s %s on device %d: %w", kind, e.Name, parent, err)
	}
	return nil
}

// AddVLAN makes the VLAN id of the device parent, up.
func (c *Conn) AddVLAN(e End, parent int, id uint16) error {
	body := Attrs{b: ifinfo(0, unix.IFF_UP, unix.IFF_UP)}
	e.attrs(&body)
	body.U32(unix.IFLA_LINK, uint32(parent))
	err := c.addLink(body, "vlan", func(d *Attrs) {
		d.Bytes(unix.IFLA_VLAN_ID, binary.NativeEndian.AppendUint16(nil, id))
	})
	if err != nil {
		return fmt.Errorf("create VLAN %d of device %d as %s: %w", id, parent, e.Name, err)
	}
	return nil
}
