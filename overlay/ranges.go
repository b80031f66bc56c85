package overlay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"skein/overlay/endpoint"
	"skein/overlay/ident"
	"skein/overlay/link"
)

// A network may have several ranges, and gets more while containers run on it. To a container each is the link that its endpoint is on; the routers
// know each address for itself and need no ranges.

// subnets are all ranges of a network.
func (nw *Network) subnets() []netip.Prefix {
	out := make([]netip.Prefix, 0, 2+len(nw.More))
	for _, p := range append([]netip.Prefix{nw.Subnet4, nw.Subnet6}, nw.More...) {
		if p.IsValid() && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out
}

// network is one of the config's networks, nil if there is none.
func (c *Config) network(id string) *Network {
	i := slices.IndexFunc(c.Networks, func(nw Network) bool { return nw.ID == id })
	if i < 0 {
		return nil
	}
	return &c.Networks[i]
}

// rangeRoutes lead from a container to the ranges of a network that its own addresses are not in.
func (n *networks) rangeRoutes(l Leg, dev int) []link.Message {
	nw := n.cfg.network(l.NetworkID)
	if nw == nil {
		return nil
	}
	var out []link.Message
	for _, p := range nw.subnets() {
		switch {
		case p == l.Addr4.Masked(), p == l.Addr6.Masked():
		case p.Addr().Is4():
			out = append(out, link.SetRoute(link.RouteKey{Dst: p}, link.Route{Dev: dev, Src: l.Addr4.Addr()}))
		case l.Addr6.IsValid():
			out = append(out, link.SetRoute(link.RouteKey{Dst: p}, link.Route{Dev: dev, Via: ident.RouterVia6}))
		}
	}
	return out
}

// linkState is what an endpoint's device must follow when its network changes.
type linkState struct {
	ranges int // how many; they only become more
	mtu    int
}

// networkStates returns the desired state of devices, by network.
func (d *Driver) networkStates() map[string]linkState {
	out := make(map[string]linkState, len(d.cfg.Networks)+1)
	for i := range d.cfg.Networks {
		nw := &d.cfg.Networks[i]
		if r := d.networks.routers[nw.ID]; r != nil {
			out[nw.ID] = linkState{len(nw.subnets()), r.mtu}
		}
	}
	if d.mesh.device != 0 {
		out[meshKey] = linkState{mtu: d.mesh.mtu}
	}
	return out
}

// follows reports whether the sandbox's devices have the state of their networks.
func (b *sandbox) follows(states map[string]linkState) bool {
	behind := func(l Leg) bool { return b.applied[l.NetworkID] != states[l.NetworkID] }
	return !slices.ContainsFunc(b.spec.Legs, behind) && (!b.spec.Gateway4.IsValid() || b.applied[meshKey] == states[meshKey])
}

// meshKey names the gateway endpoint among networks.
const meshKey = "mesh"

// updateSandboxes gives running containers routes to the new ranges of their networks, and lowers their MTUs.
func (d *Driver) updateSandboxes(ctx context.Context) {
	if now := d.networkStates(); !maps.Equal(now, d.states) {
		d.states = now
	}
	for id, b := range d.sandboxes {
		if ctx.Err() != nil {
			return // the next Set or Check goes on
		}
		if b.follows(d.states) {
			continue
		}
		if err := d.updateSandbox(id, b); err != nil {
			d.log.Warn("cannot update the routes and MTU of a running container; will retry", "container", id, "err", err)
			d.operations++
			continue
		}
		b.applied = d.states
	}
}

func (d *Driver) updateSandbox(id string, b *sandbox) error {
	return d.dir.WithDevices(id, func(conn *link.Conn, links map[string]link.Link) error {
		var errs []error
		for _, l := range b.spec.Legs {
			inner, ok := endpoint.ByMAC(links, ident.EndpointMAC(ident.OverlayEndpoint, l.Addr4.Addr()))
			r := d.networks.routers[l.NetworkID]
			if !ok || r == nil {
				errs = append(errs, fmt.Errorf("endpoint on network %s is gone", l.NetworkID))
				continue
			}
			errs = append(errs, conn.Do(d.networks.rangeRoutes(l, inner.Index)), endpoint.LowerMTU(conn, inner, r.conn, ident.OverlayPrefix+ident.Tag(id), r.mtu))
		}
		if inner, ok := endpoint.ByMAC(links, ident.EndpointMAC(ident.GatewayEndpoint, b.spec.Gateway4)); ok && b.spec.Gateway4.IsValid() {
			errs = append(errs, endpoint.LowerMTU(conn, inner, d.host.Conn, ident.GatewayPrefix+ident.Tag(id), d.mesh.mtu))
		}
		return errors.Join(errs...)
	})
}
