package netbench

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"

	"skein/overlay/link"
	"skein/overlay/wg"
)

const (
	tunnelled = "container to container, encrypted cluster"
	handMade  = "containers routed through hand-made WireGuard"
	handVXLAN = "the same with hand-made VXLAN inside"
	handPort  = 51820
)

// tunnel compares an encrypted cluster with the same WireGuard set up by hand: the kernel's, or else wireguard-go as it comes.
func tunnel(ctx context.Context, b *bench) error {
	fmt.Printf("  the kernel's WireGuard: %v\n", wg.InKernel())
	if err := tunnelMemory(ctx, b); err != nil {
		return err
	}

	return b.compare(ctx, func(ctx context.Context, w *world) ([]way, error) {
		ns, err := w.namespaces("p1", "p2", "c1", "c2")
		if err != nil {
			return nil, err
		}
		cluster, err := w.encryptedCluster(ctx)
		if err != nil {
			return nil, err
		}
		if err = w.cable(ns["p1"], "eth0", "192.0.3.1/24", ns["p2"], "eth0", "192.0.3.2/24"); err != nil {
			return nil, err
		}
		var keys [3]*ecdh.PrivateKey // by node
		for i := range keys {
			keys[i], _ = ecdh.X25519().GenerateKey(rand.Reader) // never fails
		}
		for self := 1; self <= 2 && err == nil; self++ {
			node := ns[fmt.Sprint("p", self)]
			if err = w.wireGuard(node, keys[self], keys[3-self].PublicKey(), netip.AddrPortFrom(addr(fmt.Sprint("192.0.3.", 3-self)), handPort)); err == nil {
				err = w.handRoutes(node, ns[fmt.Sprint("c", self)], self)
			}
		}
		at := netip.MustParseAddrPort
		return []way{cluster, {handMade, ns["c1"], at("10.98.2.2:80")}, {handVXLAN, ns["c1"], at("10.99.2.2:80")}},
			errors.Join(err, w.serve(ns["c2"], 80))
	})
}

// wireGuard makes the device wg0 with one peer.
func (w *world) wireGuard(ns *link.NS, key *ecdh.PrivateKey, peer *ecdh.PublicKey, at netip.AddrPort) error {
	return ns.Do(func() error {
		if wg.InKernel() {
			dev, err := wg.OpenKernel("wg0", handPort)
			if err != nil {
				return err
			}
			defer dev.Close()
			return errors.Join(w.conns[ns].AddWireGuard(link.End{Name: "wg0"}), dev.SetKey(key.Bytes()),
				dev.Change([]wg.Change{{Key: wg.Key(peer.Bytes()), Endpoint: at, Allowed: []netip.Prefix{prefix("10.0.0.0/8")}}}))
		}
		fd, err := wg.OpenTUN("wg0")
		if err != nil {
			return err
		}
		t, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
		if err != nil {
			return err
		}
		dev := device.NewDevice(t, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
		w.later(func() error { dev.Close(); return nil })
		return errors.Join(dev.IpcSet(fmt.Sprintf("private_key=%x\nlisten_port=%d\npublic_key=%x\nendpoint=%s\nallowed_ip=10.0.0.0/8\n", key.Bytes(), handPort, peer.Bytes(), at)), dev.Up())
	})
}

// handRoutes gives the container of node 1 or 2 a cable whose packets go straight into wg0, and one whose packets go there in VXLAN.
func (w *world) handRoutes(node, box *link.NS, self int) error {
	c := w.conns[node]
	own, other := func(f string) string { return fmt.Sprintf(f, self) }, func(f string) string { return fmt.Sprintf(f, 3-self) }
	mac := link.MAC{2, 0, 0, 0, 0, byte(3 - self)}
	err := c.AddVXLAN(link.VXLAN{End: link.End{Name: "vx", MAC: link.MAC{2, 0, 0, 0, 0, byte(self)}, MTU: 1370}, VNI: 77, Port: dataPort})
	links, e := c.Links()
	wg0, vx := links["wg0"].Index, links["vx"].Index
	return errors.Join(err, e, c.SetMTU(wg0, 1420),
		c.Do([]link.Message{link.Up(wg0), link.AddAddr(wg0, prefix(own("10.98.0.%d/16"))), link.AddAddr(vx, prefix(own("10.99.0.%d/16"))),
			link.SetFDB(link.FDBKey{Dev: vx, MAC: mac}, addr(other("10.98.0.%d"))), link.SetNeigh(link.NeighKey{Dev: vx, IP: addr(other("10.99.%d.2"))}, mac)}),
		w.cable(node, "routed", own("10.98.%d.1/24"), box, "routed", own("10.98.%d.2/24")), w.route(box, "10.98.0.0/16", "routed", own("10.98.%d.1")),
		w.cable(node, "bridged", own("10.99.%d.1/24"), box, "bridged", own("10.99.%d.2/24")), w.route(box, "10.99.0.0/16", "bridged", own("10.99.%d.1")))
}
