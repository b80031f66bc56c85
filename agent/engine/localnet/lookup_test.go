package localnet

import (
	"net/netip"
	"slices"
	"testing"

	"skein/overlay"
)

func TestMatching(t *testing.T) {
	n := &Networks{byID: map[string]*Network{}}
	for id, name := range map[string]string{"db11": "one", "db22": "db2", "dc33": "three", "0f00": "db", "db44": "gone"} {
		n.insert(&Network{ID: id, Name: name})
	}
	n.delete(n.byID["db44"])
	for ref, want := range map[string][]string{
		"":     {"db", "db2", "one", "three"},
		"db":   {"db", "db2", "one"},
		"db2":  {"db2"},
		"dc33": {"three"},
		"on":   nil,
		"gone": nil,
		"db4":  nil,
	} {
		var got []string
		for _, l := range n.Matching(ref) {
			got = append(got, l.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q matches %v, want %v", ref, got, want)
		}
	}
}

func TestReleaseFreesOnlyOwnAddresses(t *testing.T) {
	n, addr := load(t), netip.MustParseAddr("10.9.9.2")
	for _, id := range []string{"x", "y"} {
		n.insert(&Network{ID: id, Name: id})
		if err := n.retake(n.byID[id], "first", addr, addr); err != nil {
			t.Fatal(err)
		}
	}
	n.Leave("x", "first")
	if err := n.retake(n.byID["x"], "second", addr); err != nil {
		t.Fatal(err)
	}
	if got := n.Holders("y"); !slices.Equal(got, []string{"first"}) {
		t.Errorf("after it left another network: holders %v, want first", got)
	}
	n.Release("first")
	if x, y := n.Holders("x"), n.Holders("y"); !slices.Equal(x, []string{"second"}) || len(y) > 0 || len(n.held) != 1 {
		t.Errorf("holders %v and %v, index %v; want only second", x, y, n.held)
	}
}

func TestRetainedPortIsReleasedLater(t *testing.T) {
	ports, all := newPortTable(), netip.IPv4Unspecified()
	for port, id := range map[uint16]string{80: "web", 81: "web", 82: "other"} {
		ports.reserve(portKey{"tcp", port}, all, id)
	}
	holders := func(want ...string) {
		t.Helper()
		for i, id := range want {
			if got, _ := ports.holderOf(portKey{"tcp", uint16(80 + i)}, all); got != id {
				t.Errorf("port %d belongs to %q, want %q", 80+i, got, id)
			}
		}
	}
	ports.retain("web", []overlay.HostPort{{HostIP: all, Protocol: "tcp", Published: 80}})
	holders("web", "", "other")
	ports.retain("web", nil)
	holders("", "", "other")
}
