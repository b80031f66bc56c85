package dev

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

const bridgeName = "br0"

// makeNetns creates a named namespace where `ip netns` finds it.
func makeNetns(name string) error {
	ns, err := link.CreateNS(filepath.Join(netnsDir, name))
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	return ns.Close()
}

// removeNetns deletes a named namespace; what lives in it goes when its last process does. Idempotent.
func removeNetns(name string) error { return link.RemoveNS(filepath.Join(netnsDir, name)) }

func mounted(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Type == unix.NSFS_MAGIC
}

// within opens a netlink connection into the named namespace.
func within(name string, f func(*link.Conn) error) error {
	ns, err := link.OpenNS(filepath.Join(netnsDir, name))
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	defer ns.Close()
	conn, err := link.Dial(ns)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", name, err)
	}
	defer conn.Close()
	return f(conn)
}

// buildFabric makes the bridge's namespace and the machine's own leg.
func (c *Cluster) buildFabric() error {
	if err := makeNetns(c.Fabric()); err != nil {
		return err
	}
	err := within(c.Fabric(), func(h *link.Conn) error {
		if err := h.AddBridge(link.End{Name: bridgeName}); err != nil && !errors.Is(err, unix.EEXIST) {
			return err
		}
		return setUp(h, bridgeName, true)
	})
	if err != nil {
		return err
	}
	return link.Here(func(host *link.Conn) error {
		if err := c.cable(host, c.hostDevice(), "host"); err != nil {
			return err
		}
		return errors.Join(address(host, c.hostDevice(), netip.PrefixFrom(c.hostAddr(), c.Subnet.Bits())),
			address(host, c.hostDevice(), netip.PrefixFrom(c.HostAddr6(), c.subnet6().Bits())))
	})
}

// cable joins a device in the connection's namespace to a port of the bridge.
func (c *Cluster) cable(h *link.Conn, device, port string) error {
	if _, err := h.Link(device); err == nil {
		return nil
	}
	return within(c.Fabric(), func(f *link.Conn) error {
		if err := h.AddVeth(link.End{Name: device, Down: true}, link.End{NS: f.NS, Name: port}); err != nil {
			return fmt.Errorf("cable %s: %w", port, err)
		}
		br, err := f.Link(bridgeName)
		if err != nil {
			return err
		}
		p, err := f.Link(port)
		if err != nil {
			return err
		}
		if err := f.SetMaster(p.Index, br.Index, false); err != nil {
			return fmt.Errorf("cable %s: %w", port, err)
		}
		return f.SetUp(p.Index, true)
	})
}

// buildHost makes a node's namespace and cable.
func (c *Cluster) buildHost(n *Node) error {
	if err := makeNetns(n.Namespace); err != nil {
		return err
	}
	return within(n.Namespace, func(h *link.Conn) error {
		if err := setUp(h, "lo", true); err != nil {
			return err
		}
		if err := c.cable(h, "eth0", n.Name); err != nil {
			return err
		}
		a, err := netip.ParseAddr(n.Address)
		if err != nil {
			return err
		}
		err = address(h, "eth0", netip.PrefixFrom(c.Addr6(n), c.subnet6().Bits()))
		if !c.IPv6 {
			err = errors.Join(err, address(h, "eth0", netip.PrefixFrom(a, c.Subnet.Bits())))
		}
		return err
	})
}

// setCable cuts or heals a node's link at the bridge's end.
func (c *Cluster) setCable(n *Node, up bool) error {
	return within(c.Fabric(), func(h *link.Conn) error { return setUp(h, n.Name, up) })
}

func setUp(h *link.Conn, name string, up bool) error {
	l, err := h.Link(name)
	if err != nil {
		return fmt.Errorf("device %s: %w", name, err)
	}
	return h.SetUp(l.Index, up)
}

func address(h *link.Conn, device string, p netip.Prefix) error {
	l, err := h.Link(device)
	if err != nil {
		return err
	}
	if err := h.Do([]link.Message{link.AddAddr(l.Index, p)}); err != nil {
		if p.Addr().Is6() && (errors.Is(err, unix.EACCES) || errors.Is(err, unix.EOPNOTSUPP)) {
			return nil // this machine has IPv6 switched off
		}
		return fmt.Errorf("address %s on %s: %w", p, device, err)
	}
	return h.SetUp(l.Index, true)
}

// removeDevice deletes a device of the machine's own namespace. Idempotent.
func removeDevice(name string) error {
	return link.Here(func(host *link.Conn) error { return host.DelLink(name) })
}

// freeSubnet finds a /24 of 198.18.0.0/16 that no device of the machine uses.
func freeSubnet() (netip.Prefix, error) {
	var addrs []link.Addr
	err := link.Here(func(host *link.Conn) (err error) {
		addrs, err = host.Addrs()
		return err
	})
	if err != nil {
		return netip.Prefix{}, err
	}
	for i := range 256 {
		p := netip.PrefixFrom(netip.AddrFrom4([4]byte{198, subnetSecond, byte(i), 0}), 24)
		if !slices.ContainsFunc(addrs, func(a link.Addr) bool { return p.Contains(a.Prefix.Addr()) }) {
			return p, nil
		}
	}
	return netip.Prefix{}, errors.New("no /24 of 198.18.0.0/16 is free: take clusters down with `skein dev down`")
}
