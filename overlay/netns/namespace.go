package netns

import (
	"net"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// Namespace is an open network namespace. A new one disappears with this process unless it is mounted.
type Namespace struct {
	NS   *link.NS
	Conn *link.Conn
	// Fresh is true for a new namespace, which has only its loopback device and the kernel settings of its Kind.
	Fresh bool
	// udp and tcp are prepared DNS sockets, or nil.
	udp net.PacketConn
	tcp net.Listener
}

// Kind is what a namespace is prepared for.
type Kind struct{ IPv6, DNS bool }

// Open opens the namespace mounted at path.
func Open(path string) (*Namespace, error) {
	ns, err := link.OpenNS(path)
	if err != nil {
		return nil, err
	}
	return connect(ns)
}

// connect takes ownership of ns.
func connect(ns *link.NS) (*Namespace, error) {
	conn, err := link.Dial(ns)
	if err != nil {
		ns.Close()
		return nil, err
	}
	return &Namespace{NS: ns, Conn: conn}, nil
}

func newNamespace(k Kind) (*Namespace, error) {
	n := &Namespace{Fresh: true}
	_, err := link.NewNSWith(func(ns *link.NS) (err error) {
		n.NS = ns
		if n.Conn, err = link.Dial(ns); err != nil {
			return err
		}
		if err = n.setUp(k.IPv6); err == nil && k.DNS {
			n.udp, n.tcp, err = openDNS(ns)
		}
		if err != nil {
			n.Conn.Close()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return n, nil
}

// Close releases the descriptors. A mounted namespace stays.
func (n *Namespace) Close() {
	if n.Conn != nil {
		n.Conn.Close()
	}
	if n.udp != nil {
		closeSockets(n.udp, n.tcp)
	}
	n.NS.Close()
}

// setUp sets what all containers have; with six false devices have no IPv6, so that there is no link-local chatter.
func (n *Namespace) setUp(six bool) error {
	set := map[string]string{"ipv4/conf/all/accept_redirects": "0", "ipv4/conf/default/accept_redirects": "0", "ipv6/conf/default/disable_ipv6?": "1",
		"ipv6/conf/default/accept_ra?": "0"} // or whoever shares a network with it could route its traffic
	if six {
		set["ipv6/conf/default/disable_ipv6?"] = "0"
	}
	if err := n.NS.SysctlOnce(set); err != nil {
		return err
	}
	return n.Conn.Do([]link.Message{link.Up(ident.Loopback)})
}

// Links lists the devices, and completes the set-up if an earlier attempt failed halfway.
func (n *Namespace) Links(k Kind) (map[string]link.Link, error) {
	if n.Fresh {
		return map[string]link.Link{"lo": {Index: ident.Loopback, Name: "lo", Up: true}}, nil
	}
	links, err := n.Conn.Links()
	if err == nil && (!links["lo"].Up || k.IPv6 && len(links) == 1) {
		err = n.setUp(k.IPv6)
	}
	return links, err
}
