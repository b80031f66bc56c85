package overlay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/crypt"
	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
	"skein/overlay/probe"
)

// An encrypted network's router namespace has a TUN device where others have their VXLAN: all that leaves goes through overlay/crypt. Routes
// are the same; devices and neighbours are crypt's own.

// storeBound bounds how long the descriptor store may take.
const storeBound = 10 * time.Second

// encryption carries the encrypted networks and keeps their packets from travelling in plain.
type encryption struct {
	cfg      *Config
	host     *host.Host
	underlay *underlay

	tunnel      *crypt.Tunnel
	keysChanged chan struct{}
	guards      [2]*nft.Table // drop plain packets, for IPv4 and IPv6; nil: absent
	guardPort   uint16
	err         error // why encrypted networks cannot be applied
}

func (c *encryption) open(opts Options, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	c.keysChanged = make(chan struct{}, 1)
	var err error
	c.tunnel, err = crypt.New(ctx, crypt.Options{
		Do: c.host.NS.Do, Store: opts.FDStore, Port: opts.CryptPort, RotateEvery: opts.RotateKeysEvery, Overlap: opts.KeyOverlap, Log: log,
		MAC: func(vni, node uint32) crypt.MAC { return crypt.MAC(ident.NodeMAC(vni, node)) },
		KeysChanged: func() {
			select {
			case c.keysChanged <- struct{}{}:
			default: // it will be read once, after both
			}
		},
	})
	return err
}

// CryptKeys are this node's public keys for encrypted networks, or why it can carry none.
func (d *Driver) CryptKeys() ([]crypt.Key, error) {
	if err := d.encryption.tunnel.Probe(); err != nil {
		return nil, err
	}
	return d.encryption.tunnel.Keys(), nil
}

// CryptKeysChanged has a value when CryptKeys returns others than before.
func (d *Driver) CryptKeysChanged() <-chan struct{} { return d.encryption.keysChanged }

// apply sets up the guards and then the tunnel. A failure is reported for each encrypted network, by ensureDevice.
func (c *encryption) apply(full bool, inUse func(network string) bool) {
	if c.err = c.guard(full); c.err == nil {
		c.err = c.applyTunnel(inUse)
	}
}

// remove ends the tunnel, forgets its keys and deletes the guards.
func (c *encryption) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	err := errors.Join(c.tunnel.Forget(ctx), c.host.NFT.Delete(nft.IPv4, nft.CryptTableName))
	if c.host.IPv6 {
		err = errors.Join(err, c.host.NFT.Delete(nft.IPv6, nft.CryptTableName))
	}
	c.guards = [2]*nft.Table{}
	return err
}

// applyTunnel tells the tunnel who takes part, and ends it when nothing here is encrypted any more.
func (c *encryption) applyTunnel(inUse func(network string) bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	nodes, encrypted := map[uint32]bool{}, map[string]bool{}
	for i := range c.cfg.Networks {
		nw := &c.cfg.Networks[i]
		if !nw.Encrypted {
			continue
		}
		encrypted[nw.ID] = true
		for j := range nw.Endpoints {
			nodes[nw.Endpoints[j].Node] = true
		}
	}
	var err error
	for _, id := range c.tunnel.Networks() {
		if inUse(id) {
			encrypted[id] = true // a container hangs on it
		}
		if !encrypted[id] {
			err = errors.Join(err, c.tunnel.RemoveNetwork(ctx, id))
		}
	}
	if len(encrypted) == 0 {
		return errors.Join(err, c.tunnel.Stop(ctx))
	}
	local := c.underlay.addr()
	mtu, e := c.tunnelMTU(local)
	if e != nil {
		return errors.Join(err, e)
	}
	cfg := crypt.Config{Self: c.cfg.Self.Index, Underlay: local, DataPort: c.cfg.DataPort, MTU: mtu}
	for _, p := range c.cfg.Peers {
		if nodes[p.Index] {
			cfg.Nodes = append(cfg.Nodes, crypt.Node{Index: p.Index, Underlay: p.Underlay, Keys: c.cfg.Keys[p.Index]})
		}
	}
	e = c.tunnel.Set(ctx, cfg)
	if errors.Is(e, unix.EADDRINUSE) {
		e = c.nameHolder(e)
	}
	return errors.Join(err, e)
}

// nameHolder adds to an error who has the tunnel's port.
func (c *encryption) nameHolder(e error) error {
	listeners, err := c.host.Listeners(func(protocol string, port uint16) bool {
		return protocol == "udp" && port >= c.tunnel.Port() && port < c.tunnel.Port()+crypt.Slots
	})
	if err != nil {
		return e
	}
	for _, l := range listeners {
		if l.PID != os.Getpid() {
			e = fmt.Errorf("%w: UDP port %d is held by %s (pid %d): have it use another port", e, l.Port, l.Holder, l.PID)
		}
	}
	return e
}

// guard has the node drop plain packets of encrypted networks, whoever made them.
func (c *encryption) guard(full bool) error {
	vnis := map[string]string{}
	for i := range c.cfg.Networks {
		if nw := &c.cfg.Networks[i]; nw.Encrypted {
			vnis[nft.VNIKey(nw.VNI)] = ""
		}
	}
	var err error
	for i, family := range []byte{nft.IPv4, nft.IPv6} {
		if family == nft.IPv6 && !c.host.IPv6 {
			continue
		}
		if len(vnis) == 0 {
			if full || c.guards[i] != nil {
				err = errors.Join(err, c.host.NFT.Delete(family, nft.CryptTableName))
			}
			c.guards[i] = nil
			continue
		}
		if c.guards[i] == nil || c.guardPort != c.cfg.DataPort {
			c.guards[i] = nft.CryptTable(family, c.cfg.DataPort)
			err = errors.Join(err, c.host.NFT.Load(c.guards[i]))
		}
		c.guards[i].Set("vnis").Replace(vnis)
		_, e := c.host.NFT.Sync(c.guards[i], full)
		err = errors.Join(err, e)
	}
	c.guardPort = c.cfg.DataPort
	return err
}

// tunnelMTU is what fits into an encrypted packet.
func (c *encryption) tunnelMTU(local netip.Addr) (int, error) {
	plain, err := c.underlay.mtu(local)
	if err != nil {
		return 0, err
	}
	headers := probe.TunnelHeaders(local)
	return c.underlay.floorMTU(plain+headers-crypt.Overhead(local)-crypt.InnerOverhead) + crypt.InnerOverhead, nil
}

// ensureDevice makes an encrypted network's device. One that is no tunnel has no place there.
func (c *encryption) ensureDevice(r *router, nw *Network) (index, mtu int, err error) {
	if c.err != nil {
		return 0, 0, c.err
	}
	if mtu, err = c.tunnelMTU(c.underlay.addr()); err != nil {
		return 0, 0, err
	}
	mtu -= crypt.InnerOverhead
	if nw.MTU > 0 {
		mtu = min(mtu, nw.MTU)
	}
	have, err := r.conn.Link(ident.VXLANDevice)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return 0, 0, err
	}
	if err == nil && have.Kind != tunKind {
		if err := r.conn.DelLink(ident.VXLANDevice); err != nil {
			return 0, 0, err
		}
	}
	audit := c.host.Audit()
	if audit != nil && audit.Dry() && have.Kind != tunKind {
		audit.Add("device", ident.VXLANDevice, "missing")
		return 0, 0, fmt.Errorf("its tunnel device is missing")
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	if err := c.tunnel.AddNetwork(ctx, nw.ID, ident.VXLANDevice, nw.VNI, r.ns.Do); err != nil {
		return 0, 0, err
	}
	now, err := r.conn.Link(ident.VXLANDevice)
	if err != nil {
		return 0, 0, err
	}
	if audit != nil && now.Index != have.Index {
		audit.Add("device", ident.VXLANDevice, "missing")
	}
	if now.MTU != mtu {
		if err := r.conn.SetMTU(now.Index, mtu); err != nil {
			return 0, 0, err
		}
	}
	if err := r.conn.Do([]link.Message{link.Up(now.Index)}); err != nil {
		return 0, 0, err
	}
	return now.Index, mtu, r.ns.Sysctl(map[string]string{"ipv4/conf/" + ident.VXLANDevice + "/rp_filter": "0"})
}

// tunKind is the kernel's name of the kind of an encrypted network's device.
const tunKind = "tun"

// setEndpoints tells the tunnel where a network's endpoints are.
func (c *encryption) setEndpoints(nw *Network) {
	if !nw.Encrypted {
		return
	}
	where := make(map[netip.Addr]uint32, len(nw.Endpoints))
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		for _, a := range []netip.Addr{e.Addr4, e.Addr6} {
			if a.IsValid() && e.Node != c.cfg.Self.Index {
				where[a] = e.Node
			}
		}
	}
	c.tunnel.SetEndpoints(nw.ID, where)
}
