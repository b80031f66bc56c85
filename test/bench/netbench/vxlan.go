package netbench

import (
	"errors"
	"net/netip"

	"skein/overlay/link"
)

// handVXLAN cables two namespaces, and joins them as 10.99.0.1 and 10.99.0.2 by a device "vx".
func (w *world) handVXLAN(a, b *link.NS) error {
	if err := w.cable(a, "eth0", "192.0.3.1/24", b, "eth0", "192.0.3.2/24"); err != nil {
		return err
	}
	macs := []link.MAC{{2, 0, 0, 0, 0, 1}, {2, 0, 0, 0, 0, 2}}
	for i, n := range []*link.NS{a, b} {
		local, far := netip.AddrFrom4([4]byte{192, 0, 3, byte(1 + i)}), netip.AddrFrom4([4]byte{192, 0, 3, byte(2 - i)})
		own, other := netip.AddrFrom4([4]byte{10, 99, 0, byte(1 + i)}), netip.AddrFrom4([4]byte{10, 99, 0, byte(2 - i)})
		c := w.conns[n]
		if err := c.AddVXLAN(link.VXLAN{End: link.End{Name: "vx", MAC: macs[i], MTU: 1450}, VNI: 77, Local: local, Port: dataPort + 1}); err != nil {
			return err
		}
		l, err := c.Link("vx")
		if err != nil {
			return err
		}
		err = c.Do([]link.Message{link.AddAddr(l.Index, netip.PrefixFrom(own, 24)), link.SetFDB(link.FDBKey{Dev: l.Index, MAC: macs[1-i]}, far),
			link.SetNeigh(link.NeighKey{Dev: l.Index, IP: other}, macs[1-i])})
		if err != nil {
			return err
		}
	}
	return nil
}

// bareWays lead through a VXLAN between two nodes that have no rules, each with a container.
func (w *world) bareWays() ([]way, error) {
	ns, err := w.namespaces("v1", "v2", "va", "vb")
	if err != nil {
		return nil, err
	}
	at := netip.MustParseAddrPort
	return []way{{bareNodes, ns["v1"], at("10.99.0.2:90")}, {bareBoxes, ns["va"], at("10.99.2.2:80")}}, errors.Join(
		w.handVXLAN(ns["v1"], ns["v2"]),
		w.cable(ns["v1"], "leg", "10.99.1.1/24", ns["va"], "eth0", "10.99.1.2/24"), w.cable(ns["v2"], "leg", "10.99.2.1/24", ns["vb"], "eth0", "10.99.2.2/24"),
		w.route(ns["v1"], "10.99.2.0/24", "vx", "10.99.0.2"), w.route(ns["v2"], "10.99.1.0/24", "vx", "10.99.0.1"),
		w.route(ns["va"], "0.0.0.0/0", "eth0", "10.99.1.1"), w.route(ns["vb"], "0.0.0.0/0", "eth0", "10.99.2.1"),
		w.serve(ns["v2"], 90), w.serve(ns["vb"], 80))
}
