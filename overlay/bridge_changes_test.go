package overlay

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"testing"

	mdns "github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// Whatever bridges come and go one by one, the kernel is as if all had been set at once.
func TestSingleBridgeChanges(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	l.must(h.SetBridges(t.Context(), []Bridge{testBridge()}))
	options := []func(*Bridge){
		func(*Bridge) {},
		func(b *Bridge) { b.Internal = true },
		func(b *Bridge) { b.Separate = true },
		func(b *Bridge) { b.Plain = true },
		func(b *Bridge) { b.Mode4, b.Mode6 = ModeRouted, ModeUnprotected },
		func(b *Bridge) { b.Host4, b.Trusted = addr("192.0.2.1"), "eth0" },
		func(b *Bridge) { b.Subnet4 = netip.PrefixFrom(b.Subnet4.Addr(), 27) },
	}
	there, random := map[int]bool{}, rand.New(rand.NewPCG(1, 2))
	for range 4 {
		for _, i := range random.Perm(len(options)) {
			b := dualBridge(strconv.Itoa(10 + i))
			options[i](&b)
			if there[i] = !there[i]; there[i] {
				l.must(h.AddBridge(b))
			} else {
				l.must(h.RemoveBridge(t.Context(), b.ID))
			}
			l.nothingFound(h, "after a change of "+b.ID)
		}
	}
}

func TestNamesOnAnAddedBridge(t *testing.T) {
	l := newLab(t, 1)
	h, b := l.hosts[0], dualBridge("1")
	l.must(h.AddBridge(b))
	named := func(id string, last byte, names ...string) Sandbox {
		return Sandbox{ID: id, DNS: true, Bridges: []BridgeLeg{dualLeg(b, last, names...)}}
	}
	client := l.sandbox(h, named("client", 2, "client"))
	resolves := func(name, want string) {
		t.Helper()
		if m, err := query(client, "udp", name, mdns.TypeA); err != nil || answers(m) != want {
			t.Errorf("%s is %v, %v; want %q", name, m, err, want)
		}
	}
	l.sandbox(h, named("one", 3, "one", "web"))
	l.sandbox(h, named("two", 4, "two", "web"))
	l.sandbox(h, named("one", 3, "renamed", "web"))
	l.must(h.RemoveSandbox(t.Context(), "two"))
	resolves("web", "172.31.1.3")
	resolves("renamed", "172.31.1.3")
	resolves("one", "NXDOMAIN")
	resolves("two", "NXDOMAIN")
}

// The kernel takes no alias when it makes a device, so a daemon that is killed may leave one that has only its group.
func TestUnfinishedDeviceOfAKilledDaemon(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	conn := l.conn(h.ns)
	subnet := netip.MustParsePrefix("172.31.7.0/24")
	for _, b := range []Bridge{
		dualBridge("1"),
		{ID: "bare", Network: "bare", Name: "br-bare", Internal: true, Subnet4: subnet},
		{ID: "mv", Network: "mv", Name: "dm-mv", Macvlan: &Macvlan{}, Internal: true, Subnet4: subnet},
	} {
		l.must(h.AddBridge(b))
		if made, err := conn.Link(b.Name); err != nil || made.Group != 0 {
			t.Errorf("%s is in group %#x, %v", b.Name, made.Group, err)
		}
		l.must(h.RemoveBridge(t.Context(), b.ID))
		left := link.End{Name: b.Name, Down: true, Group: ident.UnfinishedGroup}
		l.must(conn.AddBridge(left))
		l.must(h.SetBridges(t.Context(), []Bridge{b}))
		if made, err := conn.Link(b.Name); err != nil || made.Group != 0 || made.Alias != ident.BridgeAlias+b.ID {
			t.Errorf("%s was not replaced: %+v, %v", b.Name, made, err)
		}
		l.nothingFound(h, b.Name)
		l.must(h.RemoveBridge(t.Context(), b.ID))
		l.must(conn.AddBridge(left))
		l.must(h.SetBridges(t.Context(), nil))
		if _, err := conn.Link(b.Name); !errors.Is(err, unix.ENODEV) {
			t.Errorf("%s stays without its network: %v", b.Name, err)
		}
	}
}

// A device is marked from the moment at which it exists.
func TestDeviceIsBornMarked(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	conn := l.conn(h.ns)
	b := dualBridge("1")
	b.MTU = 1000 // too little for IPv6: the bridge is made, and cannot be set up
	if err := h.AddBridge(b); err == nil {
		t.Fatal("a bridge has IPv6 with an MTU of 1000")
	}
	if made, err := conn.Link(b.Name); err != nil || made.Group != ident.UnfinishedGroup {
		t.Errorf("after the failure: %+v, %v", made, err)
	}
	l.must(h.RemoveBridge(t.Context(), b.ID))
	if _, err := conn.Link(b.Name); !errors.Is(err, unix.ENODEV) {
		t.Errorf("%s stays without its network: %v", b.Name, err)
	}
}
