// Package proxy answers HTTP and HTTPS on this node for all routes of the cluster, and passes requests to tasks on any node.
//
// Routes and tasks come from the mesh table, so the proxy works without a leader, and a task that is to stop gets no request once the
// table is acknowledged. While no route exists it has no socket and no timer. DESIGN.md has the reasons.
package proxy

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"skein/agent"
	"skein/agent/proxy/password"
	"skein/agent/proxy/recent"
	"skein/agent/proxy/unread"
	"skein/manager/api"
)

// FDStore keeps descriptors while there is no daemon (runtime.Supervisor).
type FDStore interface {
	StoreFD(ctx context.Context, name string, fd int) error
	LoadFDs(ctx context.Context, prefix string) (map[string]int, error)
	ReleaseFD(ctx context.Context, name string) error
}

// Config of a Proxy. All members are needed.
type Config struct {
	Network  agent.Network // gets each table first: it makes the way to the tasks
	Store    FDStore
	HostInfo func(context.Context) (*api.NodeFacts, error) // says who has which port
	DialPage func(context.Context) (net.Conn, error)       // connects to the API of a manager
	Logger   *slog.Logger
	// Conditions returns those of the node. It may be nil.
	Conditions func() api.Conditions
	// Silent returns those of the nodes, by index, whose tunnel carries nothing.
	Silent func(ctx context.Context, nodes []uint32) ([]uint32, error)

	UploadDir   string // for buffered bodies
	DiskReserve int64  // the daemon's, in bytes

	// Memory reads that of the node. It may be nil.
	Memory unread.Memory
}

// Proxy is a node's reverse proxy. It lives as long as the daemon, whatever the node's role.
type Proxy struct {
	cfg       Config
	table     atomic.Pointer[table]
	advice    atomic.Pointer[advice]
	health    healthState
	certs     *certificates
	ports     *ports
	passwords *password.Checker
	recent    *recent.Store
	uploads   uploads
	page      *http.Transport
	news      chan struct{} // capacity 1: the leader should get a report at once
	activity  chan struct{} // capacity 1: the node may not be idle any more
	open      atomic.Int64  // requests
	mu        sync.Mutex    // orders changes of the table
	builder   *builder

	dropLogged atomic.Pointer[time.Time] // when a dropped body was last logged

	longestPlace time.Duration // shorter in tests
	maxBlocked   time.Duration // longer in tests
	crashNotice  time.Duration
}

// New returns a proxy without routes.
func New(cfg Config) *Proxy {
	p := &Proxy{cfg: cfg, news: make(chan struct{}, 1), certs: newCertificates(cfg.Store, cfg.Logger), passwords: password.NewChecker()}
	p.longestPlace = longestPlace
	p.maxBlocked = maxBlocked
	p.crashNotice = crashNotice
	p.recent = recent.NewStore()
	p.page = newPageTransport(cfg.DialPage)
	p.certs.domains = newDomains(p)
	p.certs.visited = &visitedHosts{proxy: p}
	p.table.Store(&table{replaced: make(chan struct{})})
	p.advice.Store(&advice{})
	p.health.probed = make(chan struct{})
	p.health.needsProbes = make(chan struct{}, 1)
	p.builder = newBuilder(cfg.Logger)
	p.activity = make(chan struct{}, 1)
	p.ports = newPorts(cfg, p, withoutName(p.certs.tlsConfig()), p.reportSoon)
	p.uploads.Spool = newSpool(cfg, p.ports.maxConns)
	p.uploads.byDefault = newSpool(cfg, p.ports.maxConns/2)
	p.ports.trusted = func(a netip.Addr) bool { return p.ports.balancer(a) || p.table.Load().trusts(a) }
	p.ports.balancer = func(a netip.Addr) bool { return contains(p.table.Load().clusterProxies(), a) }
	return p
}

// SetTables implements agent.Network. When it returns, no request is given to a task that the tables have out of rotation.
func (p *Proxy) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	errs := p.cfg.Network.SetTables(ctx, t)
	p.set(ctx, t, !t.NoRoutes)
	return errs
}

// Leave drops routes, ports and certificates: the node is in no cluster any more.
func (p *Proxy) Leave(ctx context.Context) { p.set(ctx, agent.Tables{}, false) }

// Close lets open requests end, for a few seconds. New connections wait for the next daemon.
func (p *Proxy) Close() { p.ports.close() }

// Retire is Close for a machine that shuts down. It first gives load balancers notice. No daemon follows, so
// connections are refused instead of kept waiting.
func (p *Proxy) Retire(ctx context.Context) {
	p.announceShutdown(ctx)
	defer p.ports.close()
	p.ports.mu.Lock()
	defer p.ports.mu.Unlock()
	p.ports.closing.Store(true)
	for i := range p.ports.all {
		p.ports.release(ctx, &p.ports.all[i])
	}
}

func (p *Proxy) set(ctx context.Context, tables agent.Tables, listen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.table.Load()
	servicesChanged := tables.Mesh.Services != p.builder.mesh.Services
	t, departures := p.builder.apply(old, tables)
	if listen {
		t.whereabouts = p.builder.whereabouts()
	}
	if t.emptied = old.emptied; !old.active() {
		t.emptied = make(chan struct{})
	} else if !t.active() {
		close(t.emptied)
	}
	p.certs.use(ctx, listen && t.active())
	if servicesChanged {
		p.recent.SetServices(maps.Keys(t.services))
	}
	p.table.Store(t)
	close(old.replaced)
	for _, q := range t.changedQueues {
		q.Dispatch()
	}
	for _, d := range departures {
		d.backend.disconnect(d.state)
	}
	if len(departures) > 0 && t.mayHoldUpOthers() {
		p.reportSoon()
	}
	if servicesChanged {
		wake(p.activity) // an update may have begun
	}
	if t.whereabouts.needsOthers {
		wake(p.health.needsProbes)
	}
	p.ports.set(ctx, listen && t.active(), tables.Mesh.Services)
}

func (p *Proxy) reportSoon() { wake(p.news) }

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
