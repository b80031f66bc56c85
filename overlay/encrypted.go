package overlay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/crypt"
	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
	"skein/overlay/wg"
)

// storeBound bounds how long the descriptor store may take.
const storeBound = 10 * time.Second

// encryption routes the nodes' inner addresses into the tunnel, and keeps off the wire what must travel there.
type encryption struct {
	cfg      *Config
	host     *host.Host
	underlay *underlay
	census   *census

	tunnel      *crypt.Tunnel
	keysChanged chan struct{}
	changed     chan struct{} // see crypt.Options
	guards      [2]guard      // for IPv4 and IPv6
	routed      tunnelRoutes  // as last written
	err         error         // why there is no tunnel
}

// guard is table skein_crypt of one family; zero: absent.
type guard struct {
	*nft.Table
	params nft.CryptParams
}

// tunnelRoutes is what the routes into the tunnel depend on.
type tunnelRoutes struct {
	wanted, v6 bool
	device     int // 0: none
	self       uint32
	slot       uint8
}

func (c *encryption) open(opts Options, log *slog.Logger) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	c.keysChanged, c.changed = make(chan struct{}, 1), make(chan struct{}, 1)
	c.tunnel, err = crypt.New(ctx, crypt.Options{
		Conn: c.host.Conn, Store: opts.FDStore, KeyFile: opts.KeyFile, Port: opts.CryptPort,
		RotateEvery: opts.RotateKeysEvery, Overlap: opts.KeyOverlap, Log: log,
		KeysChanged: func() { poke(c.keysChanged) }, Changed: func() { poke(c.changed) },
	})
	return err
}

// CryptKeys are this node's public keys, or why it cannot encrypt.
func (d *Driver) CryptKeys() ([]crypt.Key, error) {
	if err := wg.Usable(); err != nil {
		return nil, fmt.Errorf("this node cannot encrypt: %w", err)
	}
	return d.encryption.tunnel.Keys(), nil
}

// CryptKeysChanged has a value when CryptKeys returns others than before.
func (d *Driver) CryptKeysChanged() <-chan struct{} { return d.encryption.keysChanged }

// Tunnel is for relaying its packets and for questions about its paths.
func (d *Driver) Tunnel() *crypt.Tunnel { return d.encryption.tunnel }

// wanted reports whether anything here is encrypted.
func (c *encryption) wanted() bool {
	return c.cfg.Encryption != EncryptionOff || slices.ContainsFunc(c.cfg.Networks, func(nw Network) bool { return nw.Encrypted })
}

// apply sets up the guards, the tunnel and the routes. Whatever fails, packets for the tunnel go nowhere else.
func (c *encryption) apply(full bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	audit, guarded := c.host.Audit(), c.guard(full)
	if audit != nil {
		for _, d := range c.tunnel.Differences() {
			audit.Add("WireGuard", d.Object, d.State)
		}
		if have, _ := c.host.Conn.Link(ident.TunnelDevice); c.routed.device != 0 && (have.Index != c.routed.device || !have.Up) {
			audit.Add("device", ident.TunnelDevice, "missing or down")
		}
		if audit.Dry() {
			return errors.Join(guarded, c.err, c.writeRoutes(c.routed))
		}
	}
	device, err := c.applyTunnel(ctx, full)
	ways := c.underlay.ways
	if audit == nil { // a comparison would take the step for a difference
		slots, e := c.tunnel.Advance(time.Now())
		ways.update(slots)
		err = errors.Join(err, e)
	}
	self := c.cfg.Self.Index
	if want := (tunnelRoutes{c.wanted(), c.underlay.addr().Is6(), device, self, ways.slots[self]}); full || c.err != nil || want != c.routed {
		c.routed, err = want, errors.Join(err, c.writeRoutes(want))
	}
	c.err = errors.Join(guarded, err)
	return c.err
}

// remove ends the tunnel, forgets its keys and deletes routes and guards.
func (c *encryption) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	c.guards, c.routed, c.err = [2]guard{}, tunnelRoutes{}, nil
	clear(c.underlay.ways.plain)
	err := errors.Join(c.tunnel.Forget(ctx), c.writeRoutes(c.routed), c.host.NFT.Delete(nft.IPv4, nft.CryptTableName))
	if c.host.IPv6 {
		err = errors.Join(err, c.host.NFT.Delete(nft.IPv6, nft.CryptTableName))
	}
	return err
}

// applyTunnel tells the tunnel who takes part, and returns its device. A node that is alone has none, and so no open port.
func (c *encryption) applyTunnel(ctx context.Context, full bool) (int, error) {
	if !c.wanted() || len(c.cfg.Peers) == 0 {
		return 0, c.tunnel.Stop(ctx)
	}
	local, self := c.underlay.addr(), c.cfg.Self.Index
	mtu, err := c.underlay.tunnelMTU()
	if err != nil {
		return 0, err
	}
	cfg := crypt.Config{Self: self, Underlay: local, MTU: mtu, Kernel: c.cfg.KernelWireGuard, Published: c.cfg.Keys[self], Relays: c.cfg.Relays}
	for _, p := range c.cfg.Peers {
		if c.cfg.Encryption != EncryptionOff || c.census.encrypted.has(p.Index) {
			cfg.Nodes = append(cfg.Nodes, crypt.Node{Index: p.Index, Name: p.Hostname, Underlay: p.Underlay, Keys: c.cfg.Keys[p.Index]})
		}
	}
	device, err := c.tunnel.Set(ctx, cfg, full)
	if errors.Is(err, unix.EADDRINUSE) {
		err = c.nameHolder(err)
	}
	return device, err
}

// nameHolder adds to an error who has the tunnel's port.
func (c *encryption) nameHolder(e error) error {
	listeners, _ := c.host.Listeners(func(protocol string, port uint16) bool { return protocol == "udp" && port == c.tunnel.Port() })
	for _, l := range listeners {
		if l.PID != os.Getpid() {
			e = fmt.Errorf("%w: UDP port %d is held by %s (pid %d): have it use another port", e, l.Port, l.Holder, l.PID)
		}
	}
	return e
}

// writeRoutes leads the halves of each range of inner addresses into the tunnel, and the whole range nowhere: a deleted device takes its routes
// along, and the packets would follow the default route.
func (c *encryption) writeRoutes(r tunnelRoutes) error {
	want, inner := map[link.RouteKey]link.Route{}, []netip.Prefix{}
	var addrs []link.Message
	for _, v6 := range []bool{false, true} {
		for slot, all := range crypt.Ranges(v6) {
			if inner = append(inner, all); !r.wanted || v6 && !r.v6 {
				continue
			}
			if want[link.RouteKey{Dst: all}] = (link.Route{Blackhole: true}); r.device == 0 {
				continue
			}
			addrs = append(addrs, link.AddAddr(r.device, ident.Single(crypt.NodeAddr(uint8(slot), r.self, v6))))
			for _, first := range []uint32{0, (ident.MaxNode + 2) / 2} {
				half := netip.PrefixFrom(crypt.NodeAddr(uint8(slot), first, v6), all.Bits()+1)
				want[link.RouteKey{Dst: half}] = link.Route{Dev: r.device, Src: crypt.NodeAddr(r.slot, r.self, v6)}
			}
		}
	}
	// They are written unseen, since packets are lost from a change of the key until they have its address.
	if err := c.host.Conn.Do(append(addrs, link.Diff(want, nil, link.SetRoute, link.DelRoute)...)); err != nil {
		return fmt.Errorf("write routes into the tunnel: %w", err)
	}
	if r.device != 0 {
		return nil
	}
	have, err := c.host.Conn.Routes()
	maps.DeleteFunc(have, func(k link.RouteKey, _ link.Route) bool { return r.wanted || !slices.Contains(inner, k.Dst) })
	return errors.Join(err, c.host.Conn.Do(link.Diff(nil, have, link.SetRoute, link.DelRoute), unix.ESRCH))
}

// guard has the node drop plain packets that must not be, whoever made them.
func (c *encryption) guard(full bool) (err error) {
	for i, family := range []byte{nft.IPv4, nft.IPv6} {
		g, v6 := &c.guards[i], family == nft.IPv6
		switch {
		case v6 && !c.host.IPv6:
		case c.wanted():
			err = errors.Join(err, c.fillGuard(g, v6, full))
		case full || g.Table != nil:
			*g, err = guard{}, errors.Join(err, c.host.NFT.Delete(family, nft.CryptTableName))
		}
	}
	return err
}

func (c *encryption) fillGuard(g *guard, v6, full bool) error {
	p := nft.CryptParams{Tunnel: ident.TunnelDevice, Mesh: ident.MeshDevice, Gateways: ident.GatewayPrefix + "*", Inner: crypt.Ranges(v6),
		DataPort: c.cfg.DataPort, NodePort: c.cfg.NodePort, Strict: c.cfg.Encryption == EncryptionOn, Pool: c.cfg.MeshPool, MarkBase: ident.MarkBase, MarkMask: ident.MarkMask}
	if v6 {
		p.Pool = ident.NodesPool6(c.cfg.MeshPool6)
	}
	if g.Table == nil || g.params != p {
		*g, full = guard{nft.CryptTable(v6, p), p}, true
	}
	vnis, plain := map[string]string{}, map[string]string{}
	for i := range c.cfg.Networks {
		if nw := &c.cfg.Networks[i]; nw.Encrypted {
			vnis[nft.VNIKey(nw.VNI)] = ""
		}
	}
	for _, peer := range c.cfg.Peers {
		if c.cfg.exempt(peer) && peer.Underlay.Is6() == v6 {
			plain[nft.AddrKey(peer.Underlay)] = ""
		}
	}
	g.Set("vnis").Replace(vnis)
	g.Set("plain").Replace(plain)
	_, err := c.host.NFT.Sync(g.Table, full)
	return err
}
