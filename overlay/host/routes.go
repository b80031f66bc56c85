package host

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"skein/overlay/ident"
)

// Route is a route of the node that Skein did not create.
type Route struct {
	Prefix netip.Prefix
	Device string // empty: several
}

// Routes lists the foreign routes, sorted.
func (h *Host) Routes() ([]Route, error) {
	links, err := h.Conn.Links()
	if err != nil {
		return nil, err
	}
	names, ours := map[int]string{}, map[int]bool{}
	for name, l := range links {
		names[l.Index] = name
		ours[l.Index] = name == ident.MeshDevice || strings.HasPrefix(name, ident.GatewayPrefix) || strings.HasPrefix(name, ident.BridgePrefix) || strings.HasPrefix(l.Alias, ident.BridgeAlias)
	}
	routes, err := h.Conn.ForeignRoutes()
	if err != nil {
		return nil, err
	}
	var out []Route
	for _, r := range routes {
		if !ours[r.Dev] {
			out = append(out, Route{r.Dst, names[r.Dev]})
		}
	}
	slices.SortFunc(out, func(a, b Route) int { return cmp.Or(a.Prefix.Compare(b.Prefix), cmp.Compare(a.Device, b.Device)) })
	return slices.Compact(out), nil
}

// Addrs lists, sorted, the addresses from which a process of this node may reach other nodes.
func (h *Host) Addrs() ([]netip.Addr, error) {
	links, err := h.Conn.Links()
	if err != nil {
		return nil, err
	}
	inside := map[int]bool{ident.Loopback: true}
	for name, l := range links {
		inside[l.Index] = inside[l.Index] || name == ident.MeshDevice || strings.HasPrefix(name, ident.GatewayPrefix) || strings.HasPrefix(l.Alias, ident.BridgeAlias)
	}
	addrs, err := h.Conn.Addrs()
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, a := range addrs {
		if ip := a.Prefix.Addr(); !inside[a.Dev] && ip.IsGlobalUnicast() {
			out = append(out, ip)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out), nil
}

// errNoUnderlay is for a node whose tunnel address is on none of its devices.
var errNoUnderlay = errors.New("no device of this node has the tunnel address")

// DeviceMTU is the MTU of the device with an address.
func (h *Host) DeviceMTU(local netip.Addr) (int, error) {
	addrs, err := h.Conn.Addrs()
	if err != nil {
		return 0, err
	}
	links, err := h.Conn.Links()
	if err != nil {
		return 0, err
	}
	for _, a := range addrs {
		if a.Prefix.Addr() != local {
			continue
		}
		for _, l := range links {
			if l.Index == a.Dev {
				return l.MTU, nil
			}
		}
	}
	return 0, errNoUnderlay
}
