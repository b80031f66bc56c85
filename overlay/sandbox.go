package overlay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/netns"
)

// sandbox is what the driver remembers of a container's network namespace.
type sandbox struct {
	spec    Sandbox
	applied map[string]linkState // by network; of the gateway endpoint by "mesh"
}

// AddSandbox makes a container's namespace with its endpoints, or mends one that exists: missing endpoints are added, surplus ones removed, the
// names of those that stay do not change. It returns the namespace's file. A sandbox that an earlier daemon made complete is accepted
// before the first Set, too: its endpoints work as they are, and its DNS answers, which need the config's names, go on with that Set.
func (d *Driver) AddSandbox(ctx context.Context, s Sandbox) (string, error) {
	if err := validateSandbox(s); err != nil {
		return "", err
	}
	s = d.withoutIPv6(s)
	defer d.ids.lock(s.ID)()
	if err := d.reaper.Wait(ctx, s.ID, s.addresses()...); err != nil {
		return "", fmt.Errorf("network of container %s: %w", s.ID, err)
	}
	// Making a namespace is the slowest part and needs no order among containers.
	ns, err := d.pool.Ensure(d.dir.Sandbox(s.ID), s.kind())
	if err == nil {
		err = d.step(func() error {
			err := d.addSandbox(ctx, s, ns)
			if errdefs.IsUnavailable(err) && !d.have && complete(ns.Conn, s) {
				d.waiting[s.ID], err = s, nil
			}
			return err
		})
		if err == nil {
			if failed := reachListeners(ns, s); failed != nil { // most servers need none of it
				d.log.Warn("published ports and routes reach this container only if it listens on all addresses; the kernel needs the module nft_socket", "container", s.ID, "err", failed)
			}
		}
		ns.Close()
	}
	if err != nil {
		return "", fmt.Errorf("network of container %s: %w", s.ID, err)
	}
	return d.dir.Sandbox(s.ID), nil
}

// complete reports whether a sandbox has its endpoints on overlay networks and its gateway endpoint, of which tables are needed to make one.
func complete(conn *link.Conn, s Sandbox) bool {
	links, err := conn.Links()
	if err != nil {
		return false
	}
	for _, l := range s.Legs {
		if _, ok := endpoint.ByMAC(links, ident.EndpointMAC(ident.OverlayEndpoint, l.Addr4.Addr())); !ok {
			return false
		}
	}
	_, ok := endpoint.ByMAC(links, ident.EndpointMAC(ident.GatewayEndpoint, s.Gateway4))
	return ok || !s.Gateway4.IsValid()
}

// takeWaiting takes over the sandboxes of an earlier daemon that came before the config.
func (d *Driver) takeWaiting(ctx context.Context) {
	for id, s := range d.waiting {
		err := d.mendSandbox(ctx, s)
		if err != nil { // tried again after the next Set and at the next Check
			d.log.Warn("cannot adopt the network of a running container; will retry", "container", id, "err", err)
			continue
		}
		delete(d.waiting, id)
	}
}

func validateSandbox(s Sandbox) error {
	bad := func(format string, a ...any) error {
		return fmt.Errorf("network of container %q: "+format+": %w", append(append([]any{s.ID}, a...), errdefs.ErrInvalidArgument)...)
	}
	if s.ID == "" || len(s.ID) > 128 || strings.ContainsAny(s.ID, "/\x00") || strings.HasPrefix(s.ID, ".") || strings.HasPrefix(s.ID, ident.RouterPrefix) {
		return bad("the id is not a valid name for a network namespace")
	}
	if s.Gateway6.IsValid() && !s.Gateway4.IsValid() {
		return bad("an IPv6-only gateway endpoint is not built yet")
	}
	seen := map[string]bool{}
	for _, l := range s.Legs {
		if !l.Addr4.IsValid() || !l.Addr4.Addr().Is4() {
			return bad("endpoint on network %s has no IPv4 address", l.NetworkID)
		}
		if seen[l.NetworkID] {
			return bad("two endpoints on network %s", l.NetworkID)
		}
		seen[l.NetworkID] = true
	}
	for _, b := range s.Bridges {
		if seen[b.BridgeID] {
			return bad("two endpoints on bridge %s", b.BridgeID)
		}
		seen[b.BridgeID] = true
		if err := b.Validate(); err != nil {
			return bad("%w", err)
		}
	}
	return nil
}

// mendSandbox is addSandbox for one whose namespace must exist: one that is gone cannot be mended under a running container.
func (d *Driver) mendSandbox(ctx context.Context, s Sandbox) error {
	ns, err := netns.Open(d.dir.Sandbox(s.ID))
	if err != nil {
		return err
	}
	defer ns.Close()
	return d.addSandbox(ctx, s, ns)
}

func (d *Driver) addSandbox(ctx context.Context, s Sandbox, ns *netns.Namespace) error {
	links, err := ns.Links(s.kind())
	if err != nil {
		return err
	}
	fresh := len(links) == 1
	specs, err := d.endpointSpecs(s)
	if err != nil {
		return err
	}
	if s.RejectMetadata { // before it has a way out
		if err := rejectMetadata(ns, s); err != nil {
			return fmt.Errorf("block the cloud's metadata service: %w", err)
		}
	}
	if err := endpoint.Apply(ns, links, specs); err != nil {
		return err
	}
	d.bridges.Attach(s.ID, s.Bridges)
	old := d.sandboxes[s.ID]
	d.sandboxes[s.ID] = &sandbox{spec: s}
	if fresh {
		d.sandboxes[s.ID].applied = d.states
	}
	delete(d.waiting, s.ID)
	if err := d.mesh.setGateway(s.ID, gateway{s.Gateway4, s.Gateway6, s.Metadata}); err != nil {
		return err
	}
	if len(s.Bridges) > 0 || old != nil && len(old.spec.Bridges) > 0 {
		if err := d.applyBridgePorts(); err != nil {
			return err
		}
	}
	return d.resolver.serve(ctx, ns, s)
}

// endpointSpecs lists the endpoints in the order of their device names: overlays, bridges, gateway.
func (d *Driver) endpointSpecs(s Sandbox) ([]endpoint.Spec, error) {
	var out []endpoint.Spec
	for _, l := range s.Legs {
		p, err := d.networks.endpointSpec(s, l)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	local, err := d.bridges.Specs(s.ID, s.Bridges, s.Gateway4.IsValid(), s.Gateway6.IsValid())
	if err != nil {
		return nil, err
	}
	out = append(out, local...)
	if s.Gateway4.IsValid() {
		p, err := d.mesh.endpointSpec(s)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	return out, nil
}

// RemoveSandbox deletes a container's namespace, its endpoints and DNS sockets. One that does not exist is not an error. Nothing leads to the
// container any more when it returns; what the kernel keeps of it goes soon after, see netns.Reaper.
func (d *Driver) RemoveSandbox(ctx context.Context, id string) error {
	if err := validateSandbox(Sandbox{ID: id}); err != nil {
		return err
	}
	defer d.ids.lock(id)()
	if d.reaper.Pending(id) {
		return nil
	}
	d.leaving.Add(1)
	var p *netns.Removal
	known := false
	err := d.step(func() error {
		d.leaving.Add(-1)
		known = d.sandboxes[id] != nil
		var err error
		p, err = d.dismiss(ctx, id)
		return err
	})
	d.reaper.Add(p)
	if !known { // nobody knows its addresses, for which others would have to wait
		err = errors.Join(err, d.reaper.Wait(ctx, id))
	}
	if err != nil {
		return fmt.Errorf("remove network of container %s: %w", id, err)
	}
	return nil
}

// dismiss ends everything that leads to a sandbox; its devices and its namespace are left to the reaper.
func (d *Driver) dismiss(ctx context.Context, id string) (*netns.Removal, error) {
	b := d.sandboxes[id]
	t := ident.Tag(id)
	p := &netns.Removal{ID: id, Devices: []netns.Device{{Conn: d.host.Deletions, Name: ident.GatewayPrefix + t}}}
	err := d.resolver.stop(ctx, id)
	for network, r := range d.networks.routers {
		if b == nil || slices.ContainsFunc(b.spec.Legs, func(l Leg) bool { return l.NetworkID == network }) {
			p.Devices = append(p.Devices, netns.Device{Conn: r.conn, Name: ident.OverlayPrefix + t})
		}
	}
	ports, e := d.bridges.Detach(id)
	p.Devices, err = append(p.Devices, ports...), errors.Join(err, e)
	delete(d.waiting, id)
	delete(d.sandboxes, id)
	if b != nil {
		p.Addresses = b.spec.addresses()
		if len(b.spec.Bridges) > 0 {
			d.resolver.refreshLinks()
		}
	}
	err = errors.Join(err, d.mesh.setGateway(id, gateway{}), d.applyBridgePorts())
	if d.leaving.Load() == 0 { // else the last of those that leave at the same time does it for all
		err = errors.Join(err, d.mesh.endFlowsToGone())
	}
	return p, err
}

// SandboxPath is the file of a sandbox's namespace.
func (d *Driver) SandboxPath(id string) string { return d.dir.Sandbox(id) }

// StationOfLeg returns the MAC address that an endpoint on an overlay network gets.
func StationOfLeg(l Leg) net.HardwareAddr {
	m := ident.EndpointMAC(ident.OverlayEndpoint, l.Addr4.Addr())
	return m[:]
}

func (s Sandbox) kind() netns.Kind {
	return netns.Kind{IPv6: s.Gateway6.IsValid() || slices.ContainsFunc(s.Legs, func(l Leg) bool { return l.Addr6.IsValid() }), DNS: s.DNS}
}

// addresses must be free before the sandbox is created.
func (s Sandbox) addresses() []netns.Address {
	var out []netns.Address
	add := func(network string, a netip.Addr) {
		if a.IsValid() {
			out = append(out, netns.Address{Network: network, Addr: a})
		}
	}
	for _, l := range s.Legs {
		add(l.NetworkID, l.Addr4.Addr())
	}
	for _, l := range s.Bridges {
		add(l.BridgeID, l.Addr4.Addr())
		add(l.BridgeID, l.Addr6.Addr())
	}
	add("", s.Gateway4)
	return out
}
