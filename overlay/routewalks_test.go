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

// The kernel walks the node's IPv6 routes for each new endpoint, so a gateway endpoint must add as few as it can, and none at the end of a list.
func TestGatewayEndpointKeepsRouteWalksShort(t *testing.T) {
	l := checkLab(t)
	h := l.hosts[0]
	gateway := ident.GatewayPrefix + ident.Tag(webSandbox(1).ID)
	var table []byte
	l.must(h.ns.Do(func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/ipv6_route")
		return err
	}))
	var loopbacks []string // devices with a route of ::1, in the kernel's order
	for line := range strings.Lines(string(table)) {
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
