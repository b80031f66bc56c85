package localnet

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/overlay"
)

// fakeDriver takes all bridges unless err is set, and notes the changes of which the networks notified.
type fakeDriver struct {
	err     error
	changes []string
}

func (d *fakeDriver) AddBridge(overlay.Bridge) error                     { return d.err }
func (d *fakeDriver) RemoveBridge(context.Context, string) error         { return d.err }
func (d *fakeDriver) SetBridges(context.Context, []overlay.Bridge) error { return d.err }
func (d *fakeDriver) HostRoutes() ([]netip.Prefix, error) {
	return []netip.Prefix{prefix("172.18.5.0/24")}, nil
}
func (d *fakeDriver) PortFree(string, netip.Addr, uint16) error    { return nil }
func (d *fakeDriver) PortUnbound(string, netip.Addr, uint16) error { return nil }
func (d *fakeDriver) SCTP() bool                                   { return true }

// load returns the networks of a new node.
func load(t *testing.T) *Networks {
	t.Helper()
	d := &fakeDriver{}
	n, err := Load(Config{Dir: t.TempDir(), NodeID: "node", Driver: d, Log: slog.New(slog.DiscardHandler), ContainerName: func(id string) string { return "name-of-" + id[:1] },
		Changed: func(l *Network, a events.Action) { d.changes = append(d.changes, string(a)+" "+l.Name) }})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func create(t *testing.T, n *Networks, req network.CreateRequest) *Network {
	t.Helper()
	id, err := n.Create(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	l, err := n.Find(id)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func prefix(s string) netip.Prefix { return netip.MustParsePrefix(s) }
func ip(s string) netip.Addr       { return netip.MustParseAddr(s) }

func ipam(c ...network.IPAMConfig) *network.IPAM { return &network.IPAM{Config: c} }

func TestPools(t *testing.T) {
	n := load(t)
	on := true
	l := create(t, n, network.CreateRequest{Name: "ranged", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.5.0.0/16"), IPRange: prefix("10.5.7.0/30"),
		AuxAddress: map[string]netip.Addr{"printer": ip("10.5.7.1")}})})
	if l.Pools[0].Gateway != ip("10.5.7.0") {
		t.Errorf("gateway %s, want the range's first", l.Pools[0].Gateway)
	}
	for i, want := range []string{"10.5.7.2", "10.5.7.3"} {
		if got, err := n.take(l, string(rune('a'+i)), netip.Addr{}, netip.Addr{}); err != nil || got.addr4 != netip.PrefixFrom(ip(want), 16) {
			t.Errorf("%d: %v %v, want %s", i, got, err, want)
		}
	}
	if _, err := n.take(l, "c", netip.Addr{}, netip.Addr{}); !cerrdefs.IsConflict(err) {
		t.Errorf("full range: %v", err)
	}
	if got, err := n.take(l, "c", ip("10.5.200.1"), netip.Addr{}); err != nil || got.addr4.Addr() != ip("10.5.200.1") {
		t.Errorf("beside the range: %v %v", got, err)
	}
	if in := n.Inspect(l); in.Status == nil || in.Status.IPAM.Subnets[prefix("10.5.0.0/16")] != (network.SubnetStatus{IPsInUse: 7, DynamicIPsAvailable: 0}) {
		t.Errorf("status %+v", in.Status)
	}
	// chosen ones keep clear of the node's routes (172.18.5.0/24 in the fake) and of each other
	two, three := create(t, n, network.CreateRequest{Name: "two", EnableIPv6: &on}), create(t, n, network.CreateRequest{Name: "three", EnableIPv6: &on})
	if two.Pools[0].Subnet != prefix("172.19.0.0/16") || two.Pools[1].Subnet.Bits() != 64 || !two.Pools[1].Subnet.Addr().IsPrivate() || two.Pools[1].Gateway != two.Pools[1].Subnet.Addr().Next() {
		t.Errorf("chosen: %+v", two.Pools)
	}
	if two.Pools[1].Subnet == three.Pools[1].Subnet || two.Pools[0].Subnet == three.Pools[0].Subnet {
		t.Errorf("chosen twice: %+v", three.Pools)
	}
	reloaded, err := Load(n.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := reloaded.Find("two"); err != nil || again.Pools[1].Subnet != two.Pools[1].Subnet {
		t.Errorf("after a restart: %+v %v", again, err)
	}
}

func TestNetworkRequests(t *testing.T) {
	n := load(t)
	on, off := true, false
	create(t, n, network.CreateRequest{Name: "taken", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.1.0.0/16")})})
	create(t, n, network.CreateRequest{Name: "vlan", Driver: "macvlan", Options: map[string]string{"parent": "eth7"}, IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.7.0.0/24")},
		network.IPAMConfig{Subnet: prefix("10.7.1.0/24")})})
	for _, c := range []struct {
		req  network.CreateRequest
		want string
	}{
		{network.CreateRequest{Name: "bridge"}, "operation is not permitted on predefined bridge network"},
		{network.CreateRequest{Name: "taken"}, "network with name taken already exists"},
		{network.CreateRequest{Name: "n", Driver: "host"}, `only one instance of "host" network is allowed`},
		{network.CreateRequest{Name: "n", Driver: "weave"}, "no plugins"},
		{network.CreateRequest{Name: "n", Options: map[string]string{optICC: "perhaps"}}, "failed to parse " + optICC},
		{network.CreateRequest{Name: "n", Options: map[string]string{optGatewayMode4: "isolated"}}, "can only be used for an internal network"},
		{network.CreateRequest{Name: "n", Options: map[string]string{optBridgeName: "a-name-that-is-too-long"}}, "device name"},
		{network.CreateRequest{Name: "n", Driver: "macvlan", Options: map[string]string{"macvlan_mode": "odd"}}, "requested macvlan mode 'odd' is not valid"},
		{network.CreateRequest{Name: "n", Driver: "macvlan", Options: map[string]string{"parent": "eth7", "macvlan_mode": "passthru"}}, "network vlan is already using parent interface eth7"},
		{network.CreateRequest{Name: "n", EnableIPv4: &off}, "IPv4 or IPv6 must be enabled"},
		{network.CreateRequest{Name: "n", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.1.2.0/24")})}, "Pool overlaps with other one on this address space"},
		{network.CreateRequest{Name: "n", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.2.0.1/24")})}, "invalid subnet 10.2.0.1/24: it should be 10.2.0.0/24"},
		{network.CreateRequest{Name: "n", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.2.0.0/24"), Gateway: ip("10.3.0.1")})},
			"invalid gateway 10.3.0.1: parent subnet 10.2.0.0/24 doesn't contain this address"},
		{network.CreateRequest{Name: "n", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.2.0.0/24"), IPRange: prefix("10.3.0.0/28")})}, "doesn't contain ip-range"},
		{network.CreateRequest{Name: "n", EnableIPv6: &on, IPAM: ipam(network.IPAMConfig{Subnet: prefix("fd00::/64"), Gateway: ip("10.3.0.1")})}, "parent subnet is an IPv6 block"},
		{network.CreateRequest{Name: "n", IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.2.0.0/24")}, network.IPAMConfig{Subnet: prefix("10.3.0.0/24")})},
			"bridge driver doesn't support multiple subnets"},
		{network.CreateRequest{Name: "n", ConfigFrom: &network.ConfigReference{Network: "taken"}}, `configuration network "taken" does not exist`},
	} {
		if _, err := n.Create(t.Context(), c.req); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.req, err, c.want)
		}
	}
	if got := len(n.Matching("")); got != 5 {
		t.Errorf("%d networks are left, want 5", got)
	}
	create(t, n, network.CreateRequest{Name: "odd", Options: map[string]string{"encrypted": "true"}})
	if l, _ := n.Find("odd"); !strings.Contains(l.Warning(), "encrypted") {
		t.Errorf("an unknown option gives the warning %q", l.Warning())
	}
}

func TestConfigOnlyNetworks(t *testing.T) {
	n := load(t)
	create(t, n, network.CreateRequest{Name: "cfg", ConfigOnly: true, IPAM: ipam(network.IPAMConfig{Subnet: prefix("10.8.0.0/24")}), Options: map[string]string{"parent": "eth7"}})
	if got := n.bridges(); len(got) != 1 {
		t.Errorf("a configuration has a device: %+v", got)
	}
	l := create(t, n, network.CreateRequest{Name: "net", Driver: "macvlan", ConfigFrom: &network.ConfigReference{Network: "cfg"}})
	if l.Device != "eth7" || l.Pools[0].Subnet != prefix("10.8.0.0/24") || n.Inspect(l).ConfigFrom.Network != "cfg" {
		t.Errorf("%+v", l)
	}
	if err := n.Remove(t.Context(), "cfg"); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("rm of a configuration in use: %v", err)
	}
	for _, name := range []string{"net", "cfg"} {
		if err := n.Remove(t.Context(), name); err != nil {
			t.Error(err)
		}
	}
}

func TestAddresses(t *testing.T) {
	n := load(t)
	l := &Network{ID: "n", Name: "n", Driver: "bridge", Pools: []pool{{Subnet: netip.MustParsePrefix("10.9.9.0/29"), Gateway: netip.MustParseAddr("10.9.9.1")}}}
	n.insert(l)
	for i, want := range []string{"10.9.9.2", "10.9.9.3", "10.9.9.4", "10.9.9.5", "10.9.9.6"} {
		got, err := n.take(l, string(rune('a'+i)), netip.Addr{}, netip.Addr{})
		if err != nil || got.addr4.Addr().String() != want {
			t.Errorf("address %d: %v %v, want %s", i, got, err, want)
		}
	}
	if _, err := n.take(l, "z", netip.Addr{}, netip.Addr{}); !cerrdefs.IsConflict(err) {
		t.Errorf("full network: %v", err)
	}
	n.Leave("n", "c")
	if got, err := n.take(l, "z", netip.Addr{}, netip.Addr{}); err != nil || got.addr4.Addr().String() != "10.9.9.4" {
		t.Errorf("released address: %v %v", got, err)
	}
	for _, bad := range []string{"10.9.9.0", "10.9.9.7", "10.9.9.1", "10.9.9.2", "10.1.1.1"} {
		if _, err := n.take(l, "y", netip.MustParseAddr(bad), netip.Addr{}); err == nil {
			t.Errorf("%s was given", bad)
		}
	}
	if err := n.drop("n"); !errors.Is(err, cerrdefs.ErrPermissionDenied) {
		t.Errorf("drop of a used network: %v", err)
	}
}

// A network's name counts before the ids that begin like it, in whatever order they are looked at.
func TestNetworkNameLikeIDs(t *testing.T) {
	n := &Networks{byID: map[string]*Network{}}
	for id, name := range map[string]string{"db11": "one", "db22": "two", "db33": "three", "0f00": "db"} {
		n.insert(&Network{ID: id, Name: name})
	}
	for range 50 {
		if l, err := n.Find("db"); err != nil || l.ID != "0f00" {
			t.Fatalf("network db: %+v, %v", l, err)
		}
	}
	if l, err := n.Find("db2"); err != nil || l.Name != "two" {
		t.Errorf("by the begin of its id: %+v, %v", l, err)
	}
	if _, err := n.Find("d"); err == nil {
		t.Error("an ambiguous id is taken")
	}
}

// The networks survive the damage of their file; without both versions the predefined ones are made anew.
func TestDamagedFile(t *testing.T) {
	n := load(t)
	want := len(n.Matching(""))
	for _, f := range []string{n.path, n.path + ".before"} {
		if err := errors.Join(os.WriteFile(n.path, []byte("["), 0o600), os.WriteFile(f, []byte("["), 0o600)); err != nil {
			t.Fatal(err)
		}
		again, err := Load(n.cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(again.Matching("")); got != want {
			t.Errorf("%d networks, want %d", got, want)
		}
	}
	if _, err := os.Stat(n.path + ".damaged"); err != nil {
		t.Error(err)
	}
	const newer = `[{"Format":2,"Name":"bridge"}]`
	if err := os.WriteFile(n.path, []byte(newer), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(n.cfg); err == nil || !strings.Contains(err.Error(), "format 2") {
		t.Errorf("networks of a newer version: %v", err)
	}
	if b, err := os.ReadFile(n.path); err != nil || string(b) != newer {
		t.Errorf("the file of a newer version is %s, %v", b, err)
	}
}

// A file is written as it was read: an older daemon reads it too.
func TestStoredFormat(t *testing.T) {
	want, err := os.ReadFile("testdata/networks.json")
	if err != nil {
		t.Fatal(err)
	}
	n := load(t)
	if err := os.WriteFile(n.path, want, 0o600); err != nil {
		t.Fatal(err)
	}
	again, err := Load(n.cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := again.save(); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(n.path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("wrote %s, %v; want %s", got, err, want)
	}
	const old = `[{"ID":"one","Name":"one","Driver":"bridge","Subnet":"10.9.0.0/24","Gateway":"10.9.0.1"}]`
	if err := os.WriteFile(n.path, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, err = Load(n.cfg); err != nil {
		t.Fatal(err)
	}
	if l, err := again.Find("one"); err != nil || len(l.Pools) != 1 || l.Pools[0].Subnet != prefix("10.9.0.0/24") || l.Gateway4() != ip("10.9.0.1") {
		t.Errorf("a network with one subnet: %+v, %v", l, err)
	}
}

// A network that the driver refuses is forgotten, and nobody hears of it.
func TestRefusedNetwork(t *testing.T) {
	n := load(t)
	d := n.cfg.Driver.(*fakeDriver)
	d.err = errors.New("no room")
	if _, err := n.Create(t.Context(), network.CreateRequest{Name: "one"}); err == nil || !strings.Contains(err.Error(), "create network one: no room") {
		t.Errorf("create: %v", err)
	}
	if _, err := n.Find("one"); !cerrdefs.IsNotFound(err) || len(d.changes) != 0 {
		t.Errorf("find: %v; changes %v", err, d.changes)
	}
	d.err = nil
	l := create(t, n, network.CreateRequest{Name: "one"})
	if err := n.Remove(t.Context(), l.ID); err != nil {
		t.Fatal(err)
	}
	if want := []string{"create one", "destroy one"}; !slices.Equal(d.changes, want) {
		t.Errorf("changes %v, want %v", d.changes, want)
	}
}

// An address and a port have one holder from Allocate until Release, over changes of networks and a new daemon.
func TestHolders(t *testing.T) {
	n := load(t)
	create(t, n, network.CreateRequest{Name: "other"})
	on := func(id string, names ...string) record.Container {
		r := record.Container{ID: strings.Repeat(id, 64), Name: id, Config: &container.Config{}, Networks: map[string]*network.EndpointSettings{},
			HostConfig: &container.HostConfig{PortBindings: network.PortMap{network.MustParsePort("80/tcp"): {{HostPort: "8080"}}}}}
		for _, name := range names {
			l, err := n.Find(name)
			if err != nil {
				t.Fatal(err)
			}
			r.Networks[name] = &network.EndpointSettings{NetworkID: l.ID}
		}
		return r
	}
	refused := func(when string) {
		t.Helper()
		two := on("b", "bridge")
		if _, _, err := n.Allocate(two); !cerrdefs.IsConflict(err) || !strings.Contains(err.Error(), "port is already allocated: container name-of-a has it") {
			t.Errorf("%s: %v", when, err)
		}
		n.Release(two.ID)
	}
	one := on("a", "bridge")
	sb, _, err := n.Allocate(one)
	if err != nil {
		t.Fatal(err)
	}
	want := []overlay.HostPort{{HostIP: ip("0.0.0.0"), Published: 8080, Target: 80, Protocol: "tcp"}, {HostIP: ip("::"), Published: 8080, Target: 80, Protocol: "tcp"}}
	if len(sb.Bridges) != 1 || sb.Bridges[0].Addr4 != prefix("172.17.0.2/16") || !slices.Equal(sb.Bridges[0].Ports, want) {
		t.Errorf("allocated %+v", sb.Bridges)
	}
	refused("one port for two")
	moved, joined, err := n.Reallocate(sb, on("a", "other"))
	if err != nil || len(joined) != 1 || len(moved.Bridges) != 1 || moved.Bridges[0].BridgeID == sb.Bridges[0].BridgeID || !slices.Equal(moved.Bridges[0].Ports, want) {
		t.Errorf("on another network: %+v, %v, %v", moved.Bridges, joined, err)
	}
	refused("after a change of networks")
	if n, err = Load(n.cfg); err != nil {
		t.Fatal(err)
	}
	one.Sandbox = moved
	n.Adopt(one)
	refused("after a restart of the daemon")
	if err := n.Remove(t.Context(), "other"); !cerrdefs.IsPermissionDenied(err) || !strings.Contains(err.Error(), `name:"name-of-a"`) {
		t.Errorf("rm of a network in use: %v", err)
	}
	n.Release(one.ID)
	if _, _, err := n.Allocate(on("b", "bridge")); err != nil {
		t.Errorf("after the release: %v", err)
	}
	if err := n.Remove(t.Context(), "other"); err != nil {
		t.Error(err)
	}
}
