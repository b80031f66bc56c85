package overlay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/overlay/bridge"
	"skein/overlay/crypt"
	"skein/overlay/dns"
	"skein/overlay/netns"
)

const dnsStorePrefix = "dns/"

// resolver decides which names each sandbox resolves, and keeps its DNS sockets over restarts.
type resolver struct {
	cfg           *Config
	bridges       *bridge.Networks
	sandboxes     map[string]*sandbox
	dir           netns.Dir
	store         crypt.FDStore // may be nil
	log           *slog.Logger
	hostResolvers func() []netip.AddrPort // the node's current resolvers for foreign names

	server    *dns.Server
	stored    map[string]int        // descriptors from the store that no sandbox took yet
	zones     map[string]cachedZone // of overlay networks
	linked    map[string]bool       // sandboxes with aliases of their own for other containers
	resolvers []netip.AddrPort      // the node's, at the last update
}

// FailedLookups is dns.Server.Failed.
func (d *Driver) FailedLookups(id string) []string { return d.resolver.server.Failed(id) }

// load fetches the sockets of an earlier daemon.
func (r *resolver) load() (err error) {
	if r.store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeBound)
	defer cancel()
	if r.stored, err = r.store.LoadFDs(ctx, dnsStorePrefix); err != nil {
		return fmt.Errorf("load DNS sockets: %w", err)
	}
	return nil
}

func (r *resolver) close() {
	r.server.Close()
	closeFDs(r.stored)
}

// serve answers in the sandbox if it wants that. Sockets of an earlier daemon are taken from the store with what waits in them.
func (r *resolver) serve(ctx context.Context, ns *netns.Namespace, s Sandbox) error {
	if len(s.Bridges) > 0 || r.server.Serves(s.ID) { // its names may have changed
		r.refreshLinks()
	}
	if !s.DNS {
		return r.stop(ctx, s.ID)
	}
	if slices.ContainsFunc(s.Bridges, func(l BridgeLeg) bool { return len(l.Links) > 0 }) {
		r.linked[s.ID] = true
	}
	view := r.view(s, r.hostResolvers())
	if r.server.Serves(s.ID) {
		r.server.SetView(s.ID, view)
		return nil
	}
	udp, tcp, err := r.sockets(ctx, ns, s.ID)
	if err != nil {
		return fmt.Errorf("open DNS sockets: %w", err)
	}
	if err := r.server.Add(s.ID, view, udp, tcp, r.dir.Inside(s.ID)); err != nil {
		udp.Close()
		tcp.Close()
		return err
	}
	return nil
}

func (r *resolver) sockets(ctx context.Context, ns *netns.Namespace, id string) (net.PacketConn, net.Listener, error) {
	if udp, tcp, ok := r.storedSockets(id); ok {
		return udp, tcp, nil
	}
	udp, tcp, err := ns.DNSSockets()
	if err != nil {
		return nil, nil, err
	}
	if err := r.storeSockets(ctx, id, udp, tcp); err != nil {
		udp.Close()
		tcp.Close()
		return nil, nil, err
	}
	return udp, tcp, nil
}

func (r *resolver) storeSockets(ctx context.Context, id string, udp net.PacketConn, tcp net.Listener) error {
	if r.store == nil {
		return nil
	}
	for name, c := range map[string]any{"udp": udp, "tcp": tcp} {
		raw, err := c.(syscall.Conn).SyscallConn()
		if err != nil {
			return err
		}
		var stored error
		if err := raw.Control(func(fd uintptr) { stored = r.store.StoreFD(ctx, dnsStorePrefix+id+"/"+name, int(fd)) }); err != nil {
			return err
		}
		if stored != nil {
			return fmt.Errorf("keep DNS socket: %w", stored)
		}
	}
	return nil
}

// storedSockets takes a sandbox's sockets from those loaded at start, if both are there.
func (r *resolver) storedSockets(id string) (net.PacketConn, net.Listener, bool) {
	take := func(proto string) *os.File {
		name := dnsStorePrefix + id + "/" + proto
		fd, ok := r.stored[name]
		if !ok {
			return nil
		}
		delete(r.stored, name)
		return os.NewFile(uintptr(fd), name)
	}
	fu, ft := take("udp"), take("tcp")
	defer fu.Close()
	defer ft.Close()
	if fu == nil || ft == nil {
		return nil, nil, false
	}
	udp, err := net.FilePacketConn(fu)
	if err != nil {
		r.log.Warn("stored DNS socket not usable", "container", id, "err", err)
		return nil, nil, false
	}
	tcp, err := net.FileListener(ft)
	if err != nil {
		udp.Close()
		r.log.Warn("stored DNS socket not usable", "container", id, "err", err)
		return nil, nil, false
	}
	return udp, tcp, true
}

func (r *resolver) stop(ctx context.Context, id string) error {
	served := r.server.Serves(id)
	r.server.Remove(id)
	delete(r.linked, id)
	var err error
	for _, proto := range []string{"udp", "tcp"} {
		name := dnsStorePrefix + id + "/" + proto
		fd, stored := r.stored[name]
		if stored {
			unix.Close(fd)
			delete(r.stored, name)
		}
		if r.store != nil && (stored || served) {
			// Not found: the supervisor that kept it died.
			if e := r.store.ReleaseFD(ctx, name); !errdefs.IsNotFound(e) {
				err = errors.Join(err, e)
			}
		}
	}
	return err
}

func closeFDs(fds map[string]int) {
	for name, fd := range fds {
		unix.Close(fd)
		delete(fds, name)
	}
}

// update gives every served sandbox the names of the present config.
func (r *resolver) update() {
	r.updateZones()
	r.resolvers = r.hostResolvers()
	for id, b := range r.sandboxes {
		if b.spec.DNS {
			r.server.SetView(id, r.view(b.spec, r.resolvers))
		}
	}
}

// refreshLinks points aliases at the present addresses of their containers.
func (r *resolver) refreshLinks() {
	for id := range r.linked {
		if b := r.sandboxes[id]; b != nil {
			r.server.SetView(id, r.view(b.spec, r.hostResolvers()))
		}
	}
}

// hostChanged reports whether the node has other resolvers than at the last update.
func (r *resolver) hostChanged() bool {
	return len(r.sandboxes) > 0 && !slices.Equal(r.resolvers, r.hostResolvers())
}

// view is what a sandbox resolves.
func (r *resolver) view(s Sandbox, resolvers []netip.AddrPort) *dns.View {
	v := &dns.View{Bare: slices.ContainsFunc(s.SearchDNS, func(n string) bool { return n != "." }) || len(s.Upstreams) > 0, Upstreams: r.upstreams(s, resolvers)}
	v.Zones = r.preferredZones(s)
	for _, l := range s.Legs {
		if z := r.zones[l.NetworkID].zone; z != nil {
			v.Zones = append(v.Zones, z)
		}
	}
	for _, b := range s.Bridges {
		if z := r.bridges.LinkZone(b); z != nil {
			v.Zones = append(v.Zones, z)
		}
		if z := r.bridges.Zone(b.BridgeID); z != nil {
			v.Zones = append(v.Zones, z)
		}
	}
	for _, l := range s.Legs {
		if z := r.zones[l.NetworkID].unready; z != nil {
			v.Zones = append(v.Zones, z)
		}
	}
	return v
}

// upstreams are whom to ask for foreign names, and from where: from the container's namespace what it can reach itself, the rest from the
// node's. The node never asks for a container that is on internal networks only: its questions would carry out what the network keeps in.
// Such a container has only those resolvers of its own choice that it reaches itself.
func (r *resolver) upstreams(s Sandbox, resolvers []netip.AddrPort) []dns.Upstream {
	shut := r.internal(s)
	four, six := r.egress(s)
	var out []dns.Upstream
	for _, a := range s.Upstreams {
		reached := four && a.Addr().Is4() || six && a.Addr().Is6()
		out = append(out, dns.Upstream{Addr: a, Node: !shut && !reached && !a.Addr().IsLoopback()})
	}
	if shut || len(out) > 0 {
		return out
	}
	for _, a := range resolvers {
		reached := four && a.Addr().Is4() || six && a.Addr().Is6()
		// Loopback is the node's; link-local addresses mean what they do where they were written down.
		out = append(out, dns.Upstream{Addr: a, Node: !reached || a.Addr().IsLoopback() || a.Addr().IsLinkLocalUnicast()})
	}
	return out
}

// egress tells in which families a sandbox has a way out.
func (r *resolver) egress(s Sandbox) (four, six bool) {
	four, six = s.Gateway4.IsValid(), s.Gateway6.IsValid()
	return four || r.bridges.HasDefaultRoute(s.Bridges, false), six || r.bridges.HasDefaultRoute(s.Bridges, true)
}

// internal reports whether a sandbox has no way out of this cluster's networks.
func (r *resolver) internal(s Sandbox) bool {
	if s.Gateway4.IsValid() || s.Gateway6.IsValid() {
		return false
	}
	for _, l := range s.Legs {
		if slices.ContainsFunc(r.cfg.Networks, func(nw Network) bool { return nw.ID == l.NetworkID && !nw.Internal }) {
			return false
		}
	}
	return r.bridges.Internal(s.Bridges)
}

// cachedZone spares building the names of a network that did not change.
type cachedZone struct {
	of      *Network
	zone    *dns.Zone
	own     map[netip.Addr]*dns.Zone  // see ownZones
	unready *dns.Zone                 // see unreadyZone
	stacks  map[netip.Addr]*stackZone // see stackZones
}

// updateZones builds the names of the overlay networks that changed.
func (r *resolver) updateZones() {
	old := r.zones
	r.zones = make(map[string]cachedZone, len(r.cfg.Networks))
	for i := range r.cfg.Networks {
		nw := &r.cfg.Networks[i]
		c := old[nw.ID]
		if c.zone == nil || c.of != nw && !sameNetwork(c.of, nw) {
			c.zone = networkZone(nw)
			c.unready = unreadyZone(nw)
			c.stacks = stackZones(nw, c.zone, r.cfg.Self.Index)
			c.own = ownZones(nw, c, r.cfg.Self.Index)
		}
		c.of = nw
		r.zones[nw.ID] = c
	}
}

func networkZone(nw *Network) *dns.Zone {
	z := dns.NewZone(nw.Name, nw.subnets()...)
	z.Expect(3*len(nw.Services)+2*len(nw.Endpoints), 2*(len(nw.Services)+len(nw.Endpoints)))
	services := make(map[string]*Service, len(nw.Services))
	unready := unreadyReplicas(nw)
	for i := range nw.Services {
		s := &nw.Services[i]
		services[s.ID] = s
		for _, n := range dns.Unique(s.Names) {
			z.Add("tasks."+n, false)
			if s.DNSRR || unready[s.ID] != nil { // its addresses follow below
				z.Add(n, !s.DNSRR)
			} else {
				z.Add(n, true, s.VIP4, s.VIP6)
			}
			z.Serve(n, s.Ports)
			z.Serve("tasks."+n, s.Ports)
		}
		if len(s.Names) > 0 && !s.DNSRR {
			z.Point(s.VIP4, s.Names[0], true)
			z.Point(s.VIP6, s.Names[0], true)
		}
	}
	for i := range nw.Endpoints {
		e := &nw.Endpoints[i]
		if len(e.Names) > 0 { // a reverse name helps the logs of others even while the endpoint starts or drains
			z.Point(e.Addr4, e.Names[0], false)
			z.Point(e.Addr6, e.Names[0], false)
		}
		if e.State != Ready {
			continue
		}
		for _, n := range dns.Unique(e.Names) {
			z.Add(n, false, e.Addr4, e.Addr6)
		}
		s := services[e.ServiceID]
		if s == nil {
			continue
		}
		for _, n := range dns.Unique(s.Names) {
			z.Add("tasks."+n, false, e.Addr4, e.Addr6)
			if s.DNSRR {
				z.Add(n, false, e.Addr4, e.Addr6)
			}
		}
	}
	addUnreadyReplicas(z, nw, unready)
	return z
}
