package overlay

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

func (l *lab) routes6(ns *link.NS) string {
	var table []byte
	l.must(ns.Do(func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/ipv6_route")
		return err
	}))
	return string(table)
}

func TestBridgeHasIPv6RoutesOnlyIfNeeded(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	four, named, dual := dualBridge("1"), dualBridge("2"), dualBridge("3")
	four.Subnet6, four.Gateway6 = netip.Prefix{}, netip.Addr{}
	named.Subnet6, named.Gateway6, named.External = netip.Prefix{}, netip.Addr{}, true
	hasRoutes := func(b Bridge, want bool) {
		t.Helper()
		_, err := l.conn(h.ns).AwaitActive(b.Name)
		l.must(err)
		if got := strings.Contains(l.routes6(h.ns), " "+b.Name+"\n"); got != want {
			t.Errorf("bridge %s has IPv6 routes: %t, want %t", b.Name, got, want)
		}
	}
	for _, b := range []Bridge{four, named, dual} {
		l.must(h.AddBridge(b))
		leg := dualLeg(dualBridge(strings.TrimPrefix(b.ID, "dual")), 2)
		if !b.Subnet6.IsValid() {
			leg.Addr6 = netip.Prefix{}
		}
		l.sandbox(h, Sandbox{ID: b.ID, Bridges: []BridgeLeg{leg}})
		hasRoutes(b, b.ID != four.ID)
	}
	l.nothingFound(h, "with all three")
	l.must(h.SetBridges(t.Context(), []Bridge{dualBridge("1"), named, dual}))
	hasRoutes(four, true)
}

// The kernel walks the node's IPv6 routes for each new endpoint, so a gateway endpoint must add as few as it can, and none at the end of a list.
func TestGatewayEndpointKeepsRouteWalksShort(t *testing.T) {
	l := checkLab(t)
	h := l.hosts[0]
	gateway := ident.GatewayPrefix + ident.Tag(webSandbox(1).ID)
	var loopbacks []string // devices with a route of ::1, in the kernel's order
	for line := range strings.Lines(l.routes6(h.ns)) {
		fields := strings.Fields(line)
		switch destination, device := fields[0], fields[len(fields)-1]; {
		case strings.HasPrefix(destination, "ff") && device == gateway:
			t.Errorf("the gateway endpoint has a multicast route: %s", line)
		case strings.TrimLeft(destination, "0") == "1":
			loopbacks = append(loopbacks, device)
		}
	}
	if at := slices.Index(loopbacks, gateway); at < 0 || at > slices.Index(loopbacks, ident.MeshDevice) {
		t.Errorf("routes of ::1 lead through %v, want %s before the older %s", loopbacks, gateway, ident.MeshDevice)
	}
}

// An upgraded node has routes of ::1 with the kernel's default metric.
func TestOlderLoopbackRouteIsNoDifference(t *testing.T) {
	l := checkLab(t)
	h := l.hosts[0]
	conn := l.conn(h.ns)
	device := mustLink(t, conn, ident.GatewayPrefix+ident.Tag(webSandbox(1).ID))
	current := link.AddLoopback(device)
	older := link.SetRoute(link.RouteKey{Dst: ident.Single(netip.IPv6Loopback())}, link.Route{Dev: device, Local: true})
	const protocol = 5 // its offset in a route
	older.Flags, older.Body[protocol] = current.Flags, current.Body[protocol]
	l.must(conn.Do([]link.Message{{Type: unix.RTM_DELROUTE, Body: current.Body}, older}))
	l.nothingFound(h, "with the older route")
}
