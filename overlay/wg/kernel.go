package wg

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/mdlayher/genetlink"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// InKernel reports whether the kernel has WireGuard. Asking loads its module.
func InKernel() bool {
	c, err := genetlink.Dial(nil)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.GetFamily("wireguard")
	return err == nil
}

type kernel struct {
	client *wgctrl.Client
	name   string
	port   int
}

// OpenKernel opens a WireGuard device of the calling thread's namespace. SetKey gives it the port.
func OpenKernel(name string, port uint16) (Device, error) {
	client, err := wgctrl.New()
	if err != nil {
		return nil, fmt.Errorf("open the kernel's WireGuard: %w", err)
	}
	return &kernel{client, name, int(port)}, nil
}

func (k *kernel) Close() { k.client.Close() }

func (k *kernel) SetKey(private []byte) error {
	return k.client.ConfigureDevice(k.name, wgtypes.Config{PrivateKey: (*wgtypes.Key)(private), ListenPort: &k.port})
}

func (k *kernel) State() (State, error) {
	d, err := k.client.Device(k.name)
	if err != nil {
		return State{}, fmt.Errorf("read device %s: %w", k.name, err)
	}
	s := State{Public: d.PublicKey, Port: uint16(d.ListenPort), Peers: make(map[Key]Peer, len(d.Peers))}
	for _, p := range d.Peers {
		at := p.Endpoint.AddrPort()
		peer := Peer{Endpoint: netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), Handshake: p.LastHandshakeTime}
		for _, n := range p.AllowedIPs {
			a, _ := netip.AddrFromSlice(n.IP)
			bits, _ := n.Mask.Size()
			peer.Allowed = append(peer.Allowed, netip.PrefixFrom(a.Unmap(), bits))
		}
		s.Peers[p.PublicKey] = peer
	}
	return s, nil
}

// Change sends a request for each change: in long lists wgctrl drops all but the addresses of a peer that it has met before.
func (k *kernel) Change(changes []Change) error {
	for _, c := range changes {
		p := wgtypes.PeerConfig{PublicKey: c.Key, Remove: c.Remove, ReplaceAllowedIPs: c.Allowed != nil}
		if c.Endpoint.IsValid() {
			p.Endpoint = net.UDPAddrFromAddrPort(c.Endpoint)
		}
		for _, a := range c.Allowed {
			p.AllowedIPs = append(p.AllowedIPs, net.IPNet{IP: a.Addr().AsSlice(), Mask: net.CIDRMask(a.Bits(), a.Addr().BitLen())})
		}
		peers := []wgtypes.PeerConfig{p}
		if c.Greet {
			peers[0].PersistentKeepaliveInterval = new(greeting)
			peers = append(peers, wgtypes.PeerConfig{PublicKey: c.Key, PersistentKeepaliveInterval: new(time.Duration)})
		}
		if err := k.client.ConfigureDevice(k.name, wgtypes.Config{Peers: peers}); err != nil {
			return fmt.Errorf("configure device %s: %w", k.name, err)
		}
	}
	return nil
}
