package host

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"sync"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// Route is a route of the node that Skein did not create.
type Route struct {
	Prefix netip.Prefix
	Device string // empty: several
}

// view holds what was read of the node until the kernel announces a change: most devices, routes and addresses are those of containers,
// and cannot be left out of a list.
type view struct {
	mu      sync.Mutex
	monitor *link.Monitor
	links   map[int]link.Link // those that were asked for
	addrs   []link.Addr       // nil: not read
	routes  []Route           // nil: not read
}

// current locks the view and drops what is outdated.
func (h *Host) current() (unlock func()) {
	v := &h.view
	v.mu.Lock()
	if v.monitor.Changed() || v.links == nil {
		v.links, v.addrs, v.routes = map[int]link.Link{}, nil, nil
	}
	return v.mu.Unlock
}

// device returns the zero value for one that is gone. The caller holds the view.
func (h *Host) device(index int) (link.Link, error) {
	if l, ok := h.view.links[index]; ok || index == 0 {
		return l, nil
	}
	l, err := h.Conn.LinkByIndex(index)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return l, err
	}
	h.view.links[index] = l
	return l, nil
}

// addresses lists those of all devices. The caller holds the view.
func (h *Host) addresses() ([]link.Addr, error) {
	if h.view.addrs == nil {
		addrs, err := h.Conn.Addrs()
		if err != nil {
			return nil, err
		}
		h.view.addrs = addrs
	}
	return h.view.addrs, nil
}

func ours(l link.Link) bool {
	return l.Name == ident.MeshDevice || l.Name == ident.TunnelDevice || strings.HasPrefix(l.Name, ident.GatewayPrefix) || strings.HasPrefix(l.Name, ident.BridgePrefix) ||
		strings.HasPrefix(l.Alias, ident.BridgeAlias)
}

// Routes lists the foreign routes, sorted.
func (h *Host) Routes() ([]Route, error) {
	defer h.current()()
	if h.view.routes != nil {
		return slices.Clone(h.view.routes), nil
	}
	routes, err := h.Conn.ForeignRoutes()
	if err != nil {
		return nil, err
	}
	out := []Route{}
	for _, r := range routes {
		l, err := h.device(r.Dev)
		if err != nil {
			return nil, err
		}
		if l.Index == r.Dev && !ours(l) {
			out = append(out, Route{r.Dst, l.Name})
		}
	}
	slices.SortFunc(out, func(a, b Route) int { return cmp.Or(a.Prefix.Compare(b.Prefix), cmp.Compare(a.Device, b.Device)) })
	h.view.routes = slices.Compact(out)
	return slices.Clone(h.view.routes), nil
}

// Addrs lists, sorted, the addresses from which a process of this node may reach other nodes.
func (h *Host) Addrs() ([]netip.Addr, error) {
	defer h.current()()
	addrs, err := h.addresses()
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, a := range addrs {
		if a.Dev == ident.Loopback || !a.Prefix.Addr().IsGlobalUnicast() {
			continue
		}
		l, err := h.device(a.Dev)
		if err != nil {
			return nil, err
		}
		if l.Index == a.Dev && !ours(l) {
			out = append(out, a.Prefix.Addr())
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out), nil
}

// errNoUnderlay is for a node whose tunnel address is on none of its devices.
var errNoUnderlay = errors.New("no device of this node has the tunnel address")

// SourceFor returns an address itself if the node has it, and else the one from which the node sends there. It is invalid without a route.
func (h *Host) SourceFor(to netip.Addr) (from netip.Addr) {
	if _, err := h.DeviceMTU(to); !errors.Is(err, errNoUnderlay) {
		return to
	}
	_ = h.NS.Do(func() error { // without a route there is no source
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9))) // which sends nothing
		if err != nil {
			return err
		}
		from = c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		return c.Close()
	})
	return from
}

// DeviceMTU is the MTU of the device with an address.
func (h *Host) DeviceMTU(local netip.Addr) (int, error) {
	defer h.current()()
	addrs, err := h.addresses()
	if err != nil {
		return 0, err
	}
	for _, a := range addrs {
		if a.Prefix.Addr() == local {
			l, err := h.Conn.LinkByIndex(a.Dev)
			return l.MTU, err
		}
	}
	return 0, errNoUnderlay
}
