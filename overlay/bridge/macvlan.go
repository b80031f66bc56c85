package bridge

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
)

// macvlanMode returns the kernel's number for a mode.
func macvlanMode(name string) (uint32, bool) {
	switch name {
	case "", "bridge":
		return link.MacvlanBridge, true
	case "private":
		return link.MacvlanPrivate, true
	case "vepa":
		return link.MacvlanVEPA, true
	case "passthru":
		return link.MacvlanPassthru, true
	}
	return 0, false
}

// ipvlan returns the kernel's numbers for the options, nil if they are not an ipvlan's.
func (m Macvlan) ipvlan() *endpoint.IPvlan {
	mode, flags := slices.Index([]string{"l2", "l3", "l3s"}, m.IPvlan), slices.Index([]string{"bridge", "private", "vepa"}, cmp.Or(m.Mode, "bridge"))
	if mode < 0 || flags < 0 {
		return nil
	}
	return &endpoint.IPvlan{Mode: uint16(mode), Flags: uint16(flags)}
}

// Routed reports whether the parent routes for the containers, which then need no gateway. m may be nil.
func (m *Macvlan) Routed() bool { return m != nil && (m.IPvlan == "l3" || m.IPvlan == "l3s") }

func (m Macvlan) validate() error {
	if m.IPvlan != "" && m.ipvlan() == nil {
		return fmt.Errorf("ipvlan mode %q with flag %q is not valid: use l2, l3 or l3s with bridge, private or vepa", m.IPvlan, m.Mode)
	}
	if _, ok := macvlanMode(m.Mode); !ok {
		return fmt.Errorf("macvlan mode %q is not valid: use bridge, private, vepa or passthru", m.Mode)
	}
	if m.VLAN > 4094 {
		return fmt.Errorf("VLAN %d is not in 1..4094", m.VLAN)
	}
	return nil
}

// ensureParent finds the device that carries a macvlan network, or makes it: a VLAN of another device, or, for a network that stays on this
// node, a bridge without ports. What it made bears our alias and is deleted with the network.
func (n *Networks) ensureParent(links map[string]link.Link, b Network) error {
	l, ok := links[b.Name]
	if !ok {
		if err := n.makeParent(links, b); err != nil {
			return err
		}
		var err error
		if l, err = n.host.Conn.Link(b.Name); err != nil {
			return err
		}
		if err := n.host.Conn.Do(b.mark(l.Index)); err != nil {
			return fmt.Errorf("set the alias of %s: %w", b.Name, err)
		}
		if b.Macvlan.On == "" {
			return n.host.NS.Sysctl(map[string]string{"ipv6/conf/" + b.Name + "/disable_ipv6?": "1"})
		}
	}
	if !l.Up {
		return n.host.Conn.SetUp(l.Index, true)
	}
	return nil
}

func (n *Networks) makeParent(links map[string]link.Link, b Network) error {
	switch {
	case b.Macvlan.On != "":
		on, ok := links[b.Macvlan.On]
		if !ok {
			return fmt.Errorf("parent device %s of VLAN %d does not exist on this node: %w", b.Macvlan.On, b.Macvlan.VLAN, errdefs.ErrNotFound)
		}
		err := n.host.Conn.AddVLAN(link.End{Name: b.Name, Group: ident.UnfinishedGroup}, on.Index, b.Macvlan.VLAN)
		if errors.Is(err, unix.EOPNOTSUPP) {
			return fmt.Errorf("this kernel has no VLAN devices (8021q): %w", errdefs.ErrNotImplemented)
		}
		return err
	case b.External:
		return fmt.Errorf("parent device %s does not exist on this node: %w", b.Name, errdefs.ErrNotFound)
	}
	mtu := cmp.Or(b.MTU, defaultMTU)
	return n.host.Conn.AddBridge(link.End{Name: b.Name, MTU: mtu, Group: ident.UnfinishedGroup})
}

// deleteMacvlans deletes a sandbox's macvlans, which would answer on the wire until its namespace is gone.
func (n *Networks) deleteMacvlans(id string) error {
	has := false
	for _, l := range n.endpoints[id] {
		has = has || n.byID[l.BridgeID].Macvlan != nil
	}
	if !has {
		return nil
	}
	err := n.dir.WithDevices(id, func(conn *link.Conn, links map[string]link.Link) (err error) {
		for name, l := range links {
			if endpoint.IsMacvlan(l) {
				err = errors.Join(err, conn.DelLink(name))
			}
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) { // gone already
		return nil
	}
	return err
}

// LacksMacvlans reports whether HasMacvlans is false for any sandbox.
func (n *Networks) LacksMacvlans() bool {
	for id, endpoints := range n.endpoints {
		if len(endpoints) > 0 && !n.HasMacvlans(id) {
			return true
		}
	}
	return false
}

// HasMacvlans reports whether a sandbox has all its macvlans. It looks inside, because they have no outer end.
func (n *Networks) HasMacvlans(id string) bool {
	want := 0
	for _, l := range n.endpoints[id] {
		want += btoi(n.byID[l.BridgeID].Macvlan != nil)
	}
	if want == 0 {
		return true
	}
	err := n.dir.WithDevices(id, func(_ *link.Conn, links map[string]link.Link) error {
		for _, l := range links {
			want -= btoi(endpoint.IsMacvlan(l))
		}
		return nil
	})
	return err == nil && want <= 0
}
