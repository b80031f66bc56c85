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

	server      *dns.Server
	stored      map[string]int        // descriptors from the store that no sandbox took yet
	directories map[string]*directory // of overlay networks
	linked      map[string]bool       // sandboxes with aliases of their own for other containers
	resolvers   []netip.AddrPort      // the node's, at the last update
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
	r.updateDirectories()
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
		if d := r.directories[l.NetworkID]; d != nil {
			v.Zones = append(v.Zones, d.readyZone(r.cfg.network(l.NetworkID)))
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
		if d := r.directories[l.NetworkID]; d != nil {
			v.Zones = append(v.Zones, d.unreadyZone(r.cfg.network(l.NetworkID)))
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

// updateDirectories gives each overlay network of the config a directory with its present names.
func (r *resolver) updateDirectories() {
	old := r.directories
	r.directories = make(map[string]*directory, len(r.cfg.Networks))
	for _, nw := range r.cfg.Networks {
		d := old[nw.ID]
		if d == nil || d.self != r.cfg.Self.Index {
			d = newDirectory(r.cfg)
		}
		r.directories[nw.ID] = d
	}
	r.followRecords()
}

// followRecords is enough where only services and endpoints changed, since the sandboxes' views read the directories.
func (r *resolver) followRecords() {
	for _, nw := range r.cfg.Networks {
		r.directories[nw.ID].follow(nw.Records)
	}
}
