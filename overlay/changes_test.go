package overlay

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/nft"
)

// churn changes a config at random. It draws from few ids, names, addresses and ports, so that they collide and are used again.
type churn struct {
	*rand.Rand
	cfg Config
}

var churnNames = []string{"db", "DB", "web", "tasks.db", "primary", "cache"}

func newChurn(seed uint64, base Config) *churn {
	base.Self.Site = "here"
	base.Networks = []Network{webNetwork()}
	base.Networks[0].Records = Records{}
	c := &churn{rand.New(rand.NewPCG(seed, 48)), base}
	c.changePeers()
	return c
}

func oneOf[T any](c *churn, choices ...T) T { return choices[c.IntN(len(choices))] }

func (c *churn) changePeers() {
	c.cfg.Peers = nil
	for i := range oneOf[uint32](c, 2, 3) {
		c.cfg.Peers = append(c.cfg.Peers, Node{Index: 2 + i, Underlay: addr(fmt.Sprint("192.0.2.", 2+i)), Site: oneOf(c, "here", "there")})
	}
}

func (c *churn) names() []string { return []string{oneOf(c, churnNames...), oneOf(c, churnNames...)} }

func (c *churn) port() PublishedPort {
	bound := []netip.Addr{addr("192.0.2.1")}
	return PublishedPort{Protocol: oneOf(c, "tcp", "tcp", "udp"), Published: oneOf[uint16](c, 8080, 8081), Target: oneOf[uint16](c, 80, 81), Addrs: oneOf(c, nil, nil, bound),
		Delayed: c.IntN(3) == 0}
}

// changeRecord adds, changes or removes one service or task.
func (c *churn) changeRecord() {
	nw, mesh := c.cfg.Networks[0], &c.cfg.Mesh
	number := 2 + c.IntN(3)
	service, task := fmt.Sprint("service", number), fmt.Sprint("task", c.IntN(10))
	switch draw := c.IntN(20); {
	case draw == 0:
		nw.Services = nw.Services.Without(service)
		mesh.Services = mesh.Services.Without(service)
	case draw < 5:
		nw.PutServices(Service{ID: service, Names: c.names(), Stack: oneOf(c, "", "shop", "staging"), DNSRR: c.IntN(4) == 0, SingleReplica: c.IntN(2) == 0,
			DelayedPorts: oneOf(c, nil, []uint16{80}, []uint16{80, 81}),
			VIP4:         addr(fmt.Sprint("10.10.0.", number)), VIP6: addr(fmt.Sprint("fd12:3456:789a:1::", number))})
		mesh.Publish(service, c.port(), c.port())
	case draw < 8:
		nw.Endpoints = nw.Endpoints.Without(task)
		mesh.Backends = mesh.Backends.Without(task)
	default:
		number = 10 + c.IntN(20)
		e := Endpoint{ID: task, ServiceID: oneOf(c, service, service, service, ""), Node: 1 + c.Uint32N(4), Names: c.names(),
			State: oneOf(c, Waiting, Starting, Starting, Ready, Ready, Ready, Draining, Lost),
			Addr4: addr(fmt.Sprint("10.10.0.", number)), Addr6: addr(fmt.Sprint("fd12:3456:789a:1::", number))}
		nw.PutEndpoints(e)
		block := oneOf(c, e.Node, e.Node, 60)
		e.Addr4, e.Addr6 = addr(fmt.Sprintf("10.192.%d.%d", 4*block, number)), addr(fmt.Sprintf("fd12:3456:789a::%x:%d", block, number))
		mesh.PutBackend(Backend{Endpoint: e, HostPorts: oneOf(c, nil, []PublishedPort{c.port()}), RoutePorts: oneOf(c, nil, []uint16{80}), NoBoundPorts: c.IntN(4) == 0,
			OwnTargets: oneOf(c, nil, []PublishedPort{c.port()})})
	}
	c.cfg.Networks = []Network{nw}
}

// A comparison counts all records anew and reads the kernel, so it finds whatever the single changes have left wrong there.
func TestAnyChangesLeaveTheKernelAsARebuildWould(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	c := newChurn(1, l.baseConfig(h))
	network := c.cfg.Networks[0].ID
	set := func(ctx context.Context) error {
		applied, err := h.Set(ctx, c.cfg)
		return errors.Join(err, applied[meshKey], applied[network])
	}
	change := func() {
		for range 1 + c.IntN(3) {
			c.changeRecord()
		}
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	faults := []func() error{
		func() error { return h.networks.routers[network].conn.DelLink(ident.VXLANDevice) },
		func() error { return h.host.Conn.DelLink(ident.MeshDevice) },
	}
	for round := range 12 {
		switch round % 6 {
		case 2:
			c.changePeers()
			if set(cancelled) == nil {
				t.Fatal("a cancelled apply reports no error")
			}
		case 5: // an apply fails half-way, and the next one must repair it without a comparison
			l.must(set(t.Context()))
			l.must(faults[round/6%len(faults)]())
			for tries := 0; set(t.Context()) == nil; tries++ {
				if tries == 100 {
					t.Fatalf("round %d: no apply met the fault", round)
				}
				change()
			}
		}
		for range 2 + c.IntN(10) {
			change()
			l.must(set(t.Context()))
		}
		var fresh census
		fresh.follow(&Config{}, &c.cfg, kernelUnknown)
		if !reflect.DeepEqual(h.census, fresh) {
			t.Fatalf("round %d: counted %v, want %v", round, h.census, fresh)
		}
		if report, err := h.Compare(t.Context(), false); err != nil || len(report.Findings) > 0 {
			t.Fatalf("round %d: %v, differences: %+v", round, err, report.Findings)
		}
	}
}

func TestAnyChangesResolveAsARebuildWould(t *testing.T) {
	c := newChurn(2, Config{Self: Node{Index: 1}})
	answers := func(r *resolver, client netip.Addr) (all []string) {
		s := webSandbox(1)
		s.Legs[0].Addr4 = netip.PrefixFrom(client, 24)
		view := r.view(s, nil)
		for _, name := range append(churnNames, "tasks.web", "db.front") {
			record, found := view.Lookup(name)
			slices.SortFunc(record.Addrs, netip.Addr.Compare)
			all = append(all, fmt.Sprint(name, record, found))
		}
		return append(all, fmt.Sprint(r.directories[s.Legs[0].NetworkID].reverse(client)))
	}
	longLived := &resolver{cfg: &c.cfg}
	longLived.updateDirectories()
	for step := range 300 {
		c.changeRecord()
		c.changeRecord()
		longLived.followRecords()
		fresh := &resolver{cfg: &c.cfg}
		fresh.updateDirectories()
		for e := range c.cfg.Networks[0].Endpoints.Values() {
			if got, want := answers(longLived, e.Addr4), answers(fresh, e.Addr4); !slices.Equal(got, want) {
				t.Fatalf("step %d, asked by %s:\n got %v\nwant %v", step, e.ID, got, want)
			}
		}
	}
	d := longLived.directories[c.cfg.Networks[0].ID]
	d.follow(Records{})
	if !reflect.DeepEqual(d, newDirectory(&c.cfg)) {
		t.Errorf("the directory of an empty network keeps %+v", d)
	}
}

// A task that is about to be ready gets no clients, but may be reached on its node: another node may apply the table first.
func TestPublishedPortByStateOfItsTask(t *testing.T) {
	for _, tt := range []struct {
		host                          int
		state                         EndpointState
		serving, reachable, flowsGoOn bool
	}{
		{1, Waiting, false, false, false},
		{1, Starting, false, true, true},
		{2, Starting, false, false, false},
		{1, Ready, true, true, true},
		{2, Ready, true, false, true},
		{2, Draining, false, false, true},
		{2, Lost, false, false, true},
	} {
		mesh, b := webMesh(), webBackend(tt.host, tt.state)
		mesh.PutBackend(b)
		table := nft.MeshTable(false, nft.MeshParams{Node: ident.NodeAddr(labPool, 1), Pool: labPool})
		ports := newPortBalancer(&Config{Self: Node{Index: 1}})
		ports.adopt(table)
		ports.follow(mesh)
		ports.settle(func(portClaim) bool { return false })
		got := tt
		got.serving = table.Set("slots").Len() > 0
		got.reachable = ports.targets.has(target{b.Addr4, unix.IPPROTO_TCP, 80})
		got.flowsGoOn = ports.uses.known.has(b.Addr4)
		if got != tt {
			t.Errorf("got %+v, want %+v", got, tt)
		}
	}
}

// setState changes the state of a task in the first network and in the mesh.
func setState(cfg *Config, task string, state EndpointState) {
	nw := cfg.Networks[0]
	e, b := *nw.Endpoints.Get(task), *cfg.Mesh.Backends.Get(task)
	e.State, b.State = state, state
	nw.PutEndpoints(e)
	cfg.Mesh.PutBackend(b)
	cfg.Networks = []Network{nw}
}

// Allocations stand for the work, because they do not depend on the machine's load.
func TestOneChangeCostsTheSameAmongManyTasks(t *testing.T) {
	l := newLab(t, 2)
	h := l.hosts[0]
	allocations := func(own, others int) float64 {
		cfg, nw := l.baseConfig(h), webNetwork()
		for n := range own + others {
			service := 0
			if n >= own {
				service = 1 + n%10
			}
			id := fmt.Sprint("service", service)
			nw.PutServices(Service{ID: id, Names: []string{id}, VIP4: addr(fmt.Sprint("10.10.0.", 100+service))})
			cfg.Mesh.Publish(id, PublishedPort{Protocol: "tcp", Published: uint16(8000 + service), Target: 80})
			e := Endpoint{ID: fmt.Sprint(n), ServiceID: id, Node: 2, State: Ready, Names: []string{fmt.Sprint("task", n)}}
			e.Addr4 = netip.AddrFrom4([4]byte{10, 11, byte(n >> 8), byte(n)})
			nw.PutEndpoints(e)
			e.Addr4 = netip.AddrFrom4([4]byte{10, 192, byte(8 + n>>8), byte(n)})
			cfg.Mesh.PutBackend(Backend{Endpoint: e})
		}
		cfg.Networks = []Network{nw}
		drainAndReturn := func() {
			for _, state := range []EndpointState{Draining, Ready} {
				setState(&cfg, "0", state)
				applied, err := h.Set(t.Context(), cfg)
				l.must(errors.Join(err, applied[meshKey], applied[nw.ID]))
			}
		}
		// Other goroutines allocate too, so the least of a few runs counts.
		var runs []float64
		for range 5 {
			runs = append(runs, testing.AllocsPerRun(1, drainAndReturn))
		}
		return slices.Min(runs)
	}
	few := allocations(8, 20)
	if many := allocations(8, 2000); many > 1.2*few {
		t.Errorf("%v allocations among 2,000 other tasks, %v among 20", many, few)
	}
	if large := allocations(400, 20); large > 1.2*few {
		t.Errorf("%v allocations in a service of 400 tasks, %v in one of 8", large, few)
	}
}

// A router outlives its network's table while a container is still attached. The table may return before that container has gone.
func TestReturningNetworkFollowsNodesThatChangedMeanwhile(t *testing.T) {
	l := newLab(t, 1)
	h := l.hosts[0]
	set := func(peerAddr string, networks ...Network) {
		cfg := l.baseConfig(h)
		cfg.Peers = []Node{{Index: 2, Underlay: addr(peerAddr)}}
		cfg.Networks = networks
		applied, err := h.Set(t.Context(), cfg)
		l.must(err)
		for _, err := range applied {
			l.must(err)
		}
	}
	set("192.0.2.2", webNetwork(Ready, Ready))
	l.sandbox(h, webSandbox(1))
	set("192.0.2.3")
	set("192.0.2.3", webNetwork(Starting, Ready))
	if report, err := h.Compare(t.Context(), false); err != nil || len(report.Findings) > 0 {
		t.Errorf("%v, differences: %+v", err, report.Findings)
	}
}
