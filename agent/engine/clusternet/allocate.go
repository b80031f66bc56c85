package clusternet

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/overlayconfig"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/overlay"
	"skein/runtime/errkind"
)

// Allocate requests next's addresses on cluster networks, waits until this node's tables have them, and completes sb and nets.
// The caller records them and then calls Recorded, also after an error.
func (a *Attachments) Allocate(ctx context.Context, next record.Container, sb *overlay.Sandbox, nets map[string]*network.EndpointSettings) error {
	req, before := a.request(next, true), *sb
	sb.Legs, sb.Gateway4, sb.Gateway6 = nil, netip.Addr{}, netip.Addr{}
	if len(req.Networks) == 0 {
		return nil
	}
	rec, err := a.requestAddresses(ctx, req)
	if err != nil && cerrdefs.IsUnavailable(err) {
		rec, err = currentAddresses(req, before, err) // leaving a network needs nobody's consent
	}
	if err != nil {
		return err
	}
	if err := a.fill(next, rec, sb, nets); err != nil {
		return err
	}
	return a.cfg.Local.PublishByBridge(ctx, next, sb)
}

// Recorded ends what Allocate began: from here on the container's request follows from its record.
func (a *Attachments) Recorded(id string) {
	a.mu.Lock()
	delete(a.pending, id)
	a.mu.Unlock()
	a.Changed()
}

// requestAddresses sends a request to the managers and waits for the endpoint tables.
func (a *Attachments) requestAddresses(ctx context.Context, req *api.AttachmentWish) (*api.AttachmentRecord, error) {
	c := a.cluster
	if c == nil || !c.Member() {
		return nil, errkind.NotFound("network %s not found: this node is not part of a cluster any more", req.Networks[0].NetworkId)
	}
	a.mu.Lock()
	a.pending[req.Id] = req
	a.mu.Unlock()
	a.order.RLock()
	bounded, cancel := context.WithTimeout(ctx, addressWait)
	defer cancel()
	reply, err := c.Attach(bounded, &api.AttachRequest{Set: []*api.AttachmentWish{req}})
	if err == nil && len(reply.Attachments) != 1 {
		err = fmt.Errorf("attach container %s: the managers' reply has no addresses for it", req.Name)
	}
	a.mu.Lock()
	if err == nil {
		a.sent[req.Id] = req
	} else {
		a.full = true // it may have been done all the same
	}
	a.mu.Unlock()
	a.order.RUnlock()
	if err != nil {
		return nil, err
	}
	return reply.Attachments[0], a.awaitTables(ctx, reply.Attachments[0])
}

// awaitTables returns when this node's network is ready for a container.
func (a *Attachments) awaitTables(ctx context.Context, rec *api.AttachmentRecord) error {
	var ids []string
	for _, n := range rec.Networks {
		ids = append(ids, n.NetworkId)
	}
	ctx, cancel := context.WithTimeout(ctx, tableWait)
	defer cancel()
	return a.cluster.AwaitNetworks(ctx, rec.Id, ids, rec.Gateway4 != "")
}

// fill puts what the managers gave into a sandbox and its settings.
func (a *Attachments) fill(next record.Container, rec *api.AttachmentRecord, sb *overlay.Sandbox, nets map[string]*network.EndpointSettings) error {
	sb.DNS, sb.Legs = true, nil
	for _, name := range Names(next) {
		s := *next.Networks[name]
		i := slices.IndexFunc(rec.Networks, func(n *api.AttachedNetwork) bool { return n.NetworkId == s.NetworkID })
		if i < 0 {
			return fmt.Errorf("network %s: the managers gave no address", name)
		}
		ep, err := parseEndpoint(rec.Networks[i])
		if err != nil {
			return fmt.Errorf("network %s: %w", name, err)
		}
		sb.Legs = append(sb.Legs, ep)
		s.EndpointID, s.DNSNames, s.MacAddress = next.ID, rec.Networks[i].Names, network.HardwareAddr(overlay.StationOfLeg(ep))
		s.IPAddress, s.IPPrefixLen = ep.Addr4.Addr(), ep.Addr4.Bits()
		if ep.Addr6.IsValid() {
			s.GlobalIPv6Address, s.GlobalIPv6PrefixLen = ep.Addr6.Addr(), ep.Addr6.Bits()
		}
		nets[name] = &s
	}
	if !a.cfg.Local.OnGatewayBridge(*sb) {
		sb.Gateway4, sb.Gateway6 = overlayconfig.Addr(rec.Gateway4), overlayconfig.Addr(rec.Gateway6)
	}
	return nil
}

// currentAddresses answers a request from the addresses that a running container already has, while the managers are unreachable.
// If the request needs a new address, it returns unavailable.
func currentAddresses(req *api.AttachmentWish, sb overlay.Sandbox, unavailable error) (*api.AttachmentRecord, error) {
	rec := &api.AttachmentRecord{Id: req.Id}
	for _, n := range req.Networks {
		i := slices.IndexFunc(sb.Legs, func(l overlay.Leg) bool { return l.NetworkID == n.NetworkId })
		if i < 0 {
			return nil, unavailable
		}
		got := &api.AttachedNetwork{NetworkId: n.NetworkId, Addr4: sb.Legs[i].Addr4.String(), Names: n.Names}
		if sb.Legs[i].Addr6.IsValid() {
			got.Addr6 = sb.Legs[i].Addr6.String()
		}
		rec.Networks = append(rec.Networks, got)
	}
	if req.Gateway && sb.Gateway4.IsValid() {
		rec.Gateway4 = sb.Gateway4.String()
		if sb.Gateway6.IsValid() {
			rec.Gateway6 = sb.Gateway6.String()
		}
	}
	return rec, nil
}

func parseEndpoint(n *api.AttachedNetwork) (overlay.Leg, error) {
	ep := overlay.Leg{NetworkID: n.NetworkId}
	var err error
	if ep.Addr4, err = netip.ParsePrefix(n.Addr4); err != nil {
		return ep, fmt.Errorf("address %q: %w", n.Addr4, err)
	}
	if n.Addr6 != "" {
		if ep.Addr6, err = netip.ParsePrefix(n.Addr6); err != nil {
			return ep, fmt.Errorf("address %q: %w", n.Addr6, err)
		}
	}
	return ep, nil
}

// Reassigned returns a running container's record with the addresses in rec, and reports whether they differ from those in old. If so,
// it waits until this node's tables have them.
func (a *Attachments) Reassigned(ctx context.Context, old record.Container, rec *api.AttachmentRecord) (next record.Container, changed bool, err error) {
	next = old
	next.Networks = maps.Clone(old.Networks)
	if !old.State.Active() || len(Names(old)) != len(rec.Networks) || a.fill(old, rec, &next.Sandbox, next.Networks) != nil {
		return old, false, nil // the container changed since the request; the next sync reports that
	}
	if reflect.DeepEqual(next.Sandbox, old.Sandbox) {
		return old, false, nil
	}
	return next, true, a.awaitTables(ctx, rec)
}
