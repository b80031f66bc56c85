package overlay

import (
	"math/rand/v2"
	"net/netip"
	"strconv"
	"testing"

	mdns "github.com/miekg/dns"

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

// The kernel takes no alias when it makes a device, so a daemon that is killed may leave a bridge without its mark.
func TestUnmarkedBridgeOfAKilledDaemon(t *testing.T) {
	l := newLab(t, 1)
	h, b := l.hosts[0], dualBridge("1")
	conn := l.conn(h.ns)
	l.must(h.AddBridge(b))
	made, err := conn.Link(b.Name)
	l.must(err)
	for name, c := range map[string]struct {
		end  link.End
		ours bool
	}{
		"as it is made":   {link.End{Name: b.Name, MAC: made.MAC, Down: true}, true},
		"in use":          {link.End{Name: b.Name, MAC: made.MAC}, false},
		"another address": {link.End{Name: b.Name, Down: true}, false},
	} {
		l.must(conn.DelLink(b.Name))
		l.must(conn.AddBridge(c.end))
		if err := h.SetBridges(t.Context(), []Bridge{b}); (err == nil) != c.ours {
			t.Errorf("%s: %v, want it taken as ours: %t", name, err, c.ours)
		} else if c.ours {
			l.nothingFound(h, name)
		}
	}
}
