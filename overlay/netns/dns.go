package netns

import (
	"net"
	"net/netip"

	"skein/overlay/link"
	"skein/overlay/nft"
)

// Resolver is the address at which containers reach Skein's DNS server.
const Resolver = "127.0.0.11"

// DNSSockets returns sockets that receive the namespace's queries to Resolver. The caller closes them.
func (n *Namespace) DNSSockets() (net.PacketConn, net.Listener, error) {
	if n.udp == nil {
		return openDNS(n.NS)
	}
	udp, tcp := n.udp, n.tcp
	n.udp, n.tcp = nil, nil
	return udp, tcp, nil
}

// openDNS makes sockets in a namespace and lets the resolver's port lead to them.
func openDNS(ns *link.NS) (udp net.PacketConn, tcp net.Listener, err error) {
	err = ns.Do(func() (err error) {
		if udp, err = net.ListenPacket("udp4", Resolver+":0"); err != nil {
			return err
		}
		if tcp, err = net.Listen("tcp4", Resolver+":0"); err != nil {
			udp.Close()
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if err = redirectDNS(ns, udp, tcp); err != nil {
		closeSockets(udp, tcp)
		return nil, nil, err
	}
	return udp, tcp, nil
}

func closeSockets(udp net.PacketConn, tcp net.Listener) {
	udp.Close()
	tcp.Close()
}

// redirectDNS makes port 53 of the resolver's address lead to the sockets.
func redirectDNS(ns *link.NS, udp net.PacketConn, tcp net.Listener) error {
	sync, err := nft.NewSyncer(ns)
	if err != nil {
		return err
	}
	defer sync.Close()
	up, tp := udp.LocalAddr().(*net.UDPAddr).Port, tcp.Addr().(*net.TCPAddr).Port
	_, err = sync.Sync(nft.DNSTable(netip.MustParseAddr(Resolver), uint16(up), uint16(tp)), true)
	return err
}
