package daemon

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"

	"github.com/spf13/pflag"

	"skein/agent/access"
	"skein/agent/engine"
	"skein/agent/metrics"
	"skein/agent/tracing"
	"skein/manager"
	"skein/manager/api/metric"
)

// Monitoring is the part of a Config for metrics, health endpoints and the daemon's log.
type Monitoring struct {
	MetricsAddr, MetricsTokenFile, LogFormat string

	addr  netip.AddrPort
	token string
}

func (c *Monitoring) flags(f *pflag.FlagSet) {
	f.StringVar(&c.MetricsAddr, "metrics-addr", "", "further ADDRESS:PORT for /metrics, /healthz and /readyz, as 0.0.0.0:9323 (they are always on the socket, and on loopback at --registry-port)")
	f.StringVar(&c.MetricsTokenFile, "metrics-token-file", "", "file with the bearer token for /metrics over TCP; without it only loopback gets metrics")
	f.StringVar(&c.LogFormat, "log-format", "text", "format of the daemon's own log: text or json")
}

func (c *Monitoring) validate() (err error) {
	if c.addr, _ = netip.ParseAddrPort(c.MetricsAddr); c.MetricsAddr != "" && c.addr.Port() == 0 {
		return fmt.Errorf("%w %q: want ADDRESS:PORT, as 0.0.0.0:9323", badFlag("metrics-addr"), c.MetricsAddr)
	}
	if c.token, err = metrics.ReadToken(c.MetricsTokenFile); err != nil {
		return fmt.Errorf("%w: %w", badFlag("metrics-token-file"), err)
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		return fmt.Errorf("%w %q: want text or json", badFlag("log-format"), c.LogFormat)
	}
	return nil
}

// monitor connects the node's parts with its metrics and health endpoints.
type monitor struct {
	*metrics.Server
	member  *membership
	serving atomic.Bool            // the API is open
	problem atomic.Pointer[string] // why --metrics-addr is not
}

func newMonitor(m *membership) *monitor {
	o := &monitor{member: m}
	inCluster := func(check func(*clusterNode) bool) func() bool {
		return func() bool {
			n := m.current()
			return o.ready() && n != nil && check(n)
		}
	}
	o.Server = metrics.New(metrics.Config{Token: m.cfg.Monitoring.token, Collect: o.collect, Logger: m.log.With("component", "metrics"), Checks: map[string]func() bool{
		"/healthz":        func() bool { return true },
		"/readyz":         o.ready,
		"/readyz/cluster": inCluster(func(n *clusterNode) bool { return n.agent.Status().Connected }),
		"/readyz/manager": inCluster(func(n *clusterNode) bool { return n.manages() && n.manager.LeaderAddr() != "" }),
	}})
	return o
}

// ready does not ask for a leader: published ports and routes work without one, and a load balancer would drop all nodes at once.
func (o *monitor) ready() bool {
	m := o.member
	m.mu.RLock()
	defer m.mu.RUnlock()
	return o.serving.Load() && m.err == nil && m.note == ""
}

func (o *monitor) collect(ctx context.Context, set *metric.Set) {
	m := o.member
	engine.Collect(ctx, m.eng, set)
	m.proxy.Collect(set)
	set.Add("skein_network_repairs_total", "Differences between the desired network and the kernel's that were mended.", float64(m.network.Mended()))
	n := m.current()
	if n == nil {
		return
	}
	status := n.agent.Status()
	set.Add("skein_agent_connected", "Whether this node has a session with the leader.", metric.Bool(status.Connected))
	set.Add("skein_network_failed_tables", "Endpoint tables that this node could not apply.", float64(len(status.Failed)))
	if n.manager != nil {
		manager.Collect(n.manager, set)
	}
}

// observe counts and traces the requests of clients.
func (o *monitor) observe(api http.Handler) http.Handler {
	return o.Count(tracing.Handler(api, func(r *http.Request) string { return access.RouteOf(r).Pattern(r.Method) }))
}

// run lasts while the API is open. A port that is taken is not tried again: its program may only be restarting.
func (o *monitor) run(ctx context.Context) {
	o.serving.Store(true)
	defer o.serving.Store(false)
	if addr := o.member.cfg.Monitoring.addr; addr.IsValid() {
		if err := o.listen(ctx, addr); ctx.Err() == nil {
			o.problem.Store(new(fmt.Sprintf("WARNING: --metrics-addr %s is not served: %v: free it or name another, and restart the daemon", addr, err)))
			o.member.log.Warn("--metrics-addr is not served; all else works", "addr", addr, "err", err)
		}
	}
	<-ctx.Done()
}

func (o *monitor) listen(ctx context.Context, addr netip.AddrPort) error {
	host, err := o.member.hostInfo(ctx) // published ports have no socket, so a bind would not tell
	if err != nil {
		return err
	}
	for _, p := range host.Ports {
		if p.Protocol == "tcp" && p.Port == uint32(addr.Port()) {
			return fmt.Errorf("the port is in use by %s", p.Holder)
		}
	}
	if err := o.member.network.PortFree("tcp", addr.Addr(), addr.Port()); err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr.String())
	if err != nil {
		return err
	}
	return o.Serve(ctx, l)
}

// warnings are for docker info.
func (o *monitor) warnings() []string {
	if p := o.problem.Load(); p != nil {
		return []string{*p}
	}
	return nil
}
