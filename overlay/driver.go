package overlay

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"

	"skein/overlay/bridge"
	"skein/overlay/crypt"
	"skein/overlay/dns"
	"skein/overlay/host"
	"skein/overlay/ident"
	"skein/overlay/netns"
	"skein/overlay/probe"
	"skein/runtime/aligned"
	"skein/runtime/backoff"
)

// Options configure a Driver.
type Options struct {
	// RunDir holds namespace files in RunDir/netns. Two drivers must not share it.
	RunDir string
	// NetNS is the file of the node's network namespace; empty: the one of this process.
	NetNS string
	// Underlay is the local address of tunnels; invalid: Config.Self.Underlay.
	Underlay netip.Addr
	// FDStore keeps DNS sockets over restarts; nil: they are opened again.
	FDStore crypt.FDStore
	// CheckEvery is the interval at which Run looks for changes of the kernel; zero: five seconds.
	CheckEvery time.Duration
	// CryptPort is WireGuard's UDP port; zero: crypt.DefaultPort.
	CryptPort uint16
	// KeyFile keeps WireGuard's private keys; empty: each driver makes its own.
	KeyFile string
	// RotateKeysEvery is how long a WireGuard key is used; zero: crypt's choice.
	RotateKeysEvery time.Duration
	// KeyOverlap is how long its successor is published before it is used; zero: crypt's choice.
	KeyOverlap time.Duration
	// UserspaceWireGuard overrules Config.KernelWireGuard.
	UserspaceWireGuard bool
	Logger             *slog.Logger
}

// Driver programs the networks of one node. Its methods are safe for concurrent use; they are carried out one after the other.
//
// It holds the config and the sandboxes, and calls its parts in the right order. Each part has its own state and only reads the config.
type Driver struct {
	opts   Options
	log    *slog.Logger
	host   *host.Host
	dir    netns.Dir
	pool   netns.Pool
	reaper *netns.Reaper
	paths  *probe.Paths

	watcher   *probe.Watcher
	watchWake chan struct{} // there may be peers to watch

	lostWake            chan struct{} // something may have been lost
	waysWake, pathsWake chan struct{} // there may be new ones to probe
	leaving             atomic.Int32  // sandboxes that wait to be removed
	mended              atomic.Uint64 // differences that Check mended

	ids idLocks // taken before mu

	mu         sync.Mutex // guards all below
	cfg        Config
	have       bool // cfg was set
	unfinished bool // the last apply failed in part
	census     census
	sandboxes  map[string]*sandbox
	waiting    map[string]Sandbox   // of an earlier daemon, until the tables of their networks are there
	states     map[string]linkState // of the networks; shared with sandboxes and never changed
	operations uint64               // counts what may have left the kernel behind the desired state
	drift      drift

	settings   *host.Settings
	firewall   *host.Firewall
	bridges    *bridge.Networks
	underlay   *underlay
	mesh       *mesh
	encryption *encryption
	networks   *networks
	resolver   *resolver
}

// New probes the kernel and reads what an earlier driver left. It changes and starts nothing.
func New(opts Options) (*Driver, error) {
	if opts.RunDir == "" || !filepath.IsAbs(opts.RunDir) {
		return nil, fmt.Errorf("overlay driver: run directory %q must be an absolute path: %w", opts.RunDir, errdefs.ErrInvalidArgument)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.CheckEvery <= 0 {
		opts.CheckEvery = 5 * time.Second
	}
	h, err := host.Open(opts.NetNS)
	if err != nil {
		return nil, fmt.Errorf("overlay driver: %w", err)
	}
	d := assemble(opts, h)
	if err := d.open(); err != nil {
		d.Close()
		return nil, fmt.Errorf("overlay driver: %w", err)
	}
	return d, nil
}

// assemble connects the parts of a driver, each to those before it.
func assemble(opts Options, h *host.Host) *Driver {
	log, dir := opts.Logger.With("component", "overlay"), netns.Dir(filepath.Join(opts.RunDir, "netns"))
	d := &Driver{opts: opts, log: log, host: h, dir: dir, lostWake: make(chan struct{}, 1), waysWake: make(chan struct{}, 1), pathsWake: make(chan struct{}, 1),
		sandboxes: map[string]*sandbox{}, waiting: map[string]Sandbox{}}
	cfg, flows := &d.cfg, host.NewPortFlows(h)
	d.paths = probe.NewPaths(h.NS, log)
	d.watcher = probe.NewWatcher(h.NS, log)
	d.watchWake = make(chan struct{}, 1)
	d.settings = host.NewSettings(h, filepath.Join(opts.RunDir, "kernel-settings"), log)
	d.firewall = host.NewFirewall(h, log)
	d.bridges = bridge.New(h, d.settings, flows, dir)
	d.underlay = &underlay{cfg: cfg, host: h, paths: d.paths, ways: &ways{cfg: cfg}, override: opts.Underlay}
	d.mesh = &mesh{cfg: cfg, host: h, underlay: d.underlay, settings: d.settings, flows: flows, bridges: d.bridges, log: log,
		ports: newPortBalancer(cfg), held: heldPorts{host: h, bridges: d.bridges, log: log}}
	d.encryption = &encryption{cfg: cfg, host: h, underlay: d.underlay, census: &d.census}
	d.networks = &networks{cfg: cfg, underlay: d.underlay, encryption: d.encryption, dir: dir, log: log, routers: map[string]*router{}}
	d.resolver = &resolver{cfg: cfg, bridges: d.bridges, sandboxes: d.sandboxes, linked: map[string]bool{}, dir: dir, store: opts.FDStore, log: log,
		hostResolvers: func() []netip.AddrPort { return dns.HostResolvers() }, server: dns.NewServer(h.NS.Do, log)}
	d.reaper = netns.NewReaper(dir, log, func() { // a router may have waited for its last endpoint
		d.mu.Lock()
		defer d.mu.Unlock()
		d.networks.removeRouters(false)
	})
	return d
}

// open reads what an earlier driver left.
func (d *Driver) open() error {
	if err := os.MkdirAll(string(d.dir), 0o755); err != nil {
		return err
	}
	if err := d.resolver.load(); err != nil {
		return err
	}
	if err := d.encryption.open(d.opts, d.log); err != nil {
		return err
	}
	d.firewall.Assume(ident.MeshDevice, ident.TunnelDevice, ident.GatewayPrefix+"*")
	return d.mesh.adoptGateways()
}

// Close ends DNS serving and releases descriptors. The kernel keeps all networks as they are.
func (d *Driver) Close() error {
	d.reaper.Close()
	d.watcher.Close()
	d.pool.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drift.close()
	d.resolver.close()
	d.networks.close()
	d.bridges.Close()
	if d.encryption.tunnel != nil {
		d.encryption.tunnel.Close()
	}
	d.host.Close()
	return nil
}

// Sandboxes lists the ids of all sandboxes found in the kernel but those that are on their way out.
func (d *Driver) Sandboxes() ([]string, error) {
	before := d.reaper.PendingIDs() // one that goes while the list is made is known from here
	ids, _, err := d.dir.List()
	return slices.DeleteFunc(ids, func(id string) bool { return before[id] || d.reaper.Pending(id) }), err
}

// Set makes the kernel agree with cfg, which must not be changed afterwards. The result has, per network id and for "mesh", the reason why it could not be applied or nil;
// the error is for a config that makes no sense at all, then nothing was changed.
func (d *Driver) Set(ctx context.Context, cfg Config) (Applied, error) {
	given := cfg
	cfg = d.dropIPv6(cfg)
	cfg.Peers, cfg.KernelWireGuard = d.sameFamily(cfg), cfg.KernelWireGuard && !d.opts.UserspaceWireGuard
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := kernelUnknown
	if d.have {
		changed = scopeOf(&d.cfg, &cfg)
	}
	if changed > recordsChanged || len(given.Peers) != len(cfg.Peers) { // else it has passed before
		if err := validate(given); err != nil {
			return nil, err
		}
	}
	if changed >= nodesChanged || !slices.Equal(cfg.PlainSites, d.cfg.PlainSites) {
		poke(d.waysWake)
		poke(d.watchWake)
	}
	newlyLost, sharersChanged := d.census.follow(&d.cfg, &cfg, changed)
	if newlyLost {
		poke(d.lostWake)
	}
	if sharersChanged || d.unfinished {
		changed = max(changed, settingsChanged)
	}
	d.cfg, d.have = cfg, true
	if changed >= nodesChanged {
		d.underlay.locate()
	}
	if changed > recordsChanged {
		d.operations++
	}
	return d.apply(ctx, changed), nil
}

// apply brings d.cfg into the kernel. A part that fails forgets what it wrote, and reads the kernel at the next apply.
func (d *Driver) apply(ctx context.Context, changed scope) Applied {
	full := changed == kernelUnknown
	d.unfinished = false
	failed := func(message string, details ...any) {
		d.log.Error(message, details...)
		d.unfinished = true
		d.operations++
	}
	if changed > recordsChanged {
		if err := d.encryption.apply(full); err != nil { // no error of the mesh, for which all drains of the cluster would wait
			failed("no encrypted tunnel to other nodes", "err", err)
		}
	}
	out := Applied{meshKey: d.mesh.apply(changed)}
	if changed > recordsChanged || len(d.networks.routers) > len(d.cfg.Networks) { // one may wait for its last container
		d.networks.removeRouters(full)
	}
	for i := range d.cfg.Networks {
		nw := &d.cfg.Networks[i]
		if out[nw.ID] = ctx.Err(); out[nw.ID] == nil {
			out[nw.ID] = d.networks.apply(nw, changed)
		} else if r := d.networks.routers[nw.ID]; r != nil {
			r.forget() // the next apply would not know what this one was for
		}
	}
	if changed > recordsChanged {
		if err := d.passFirewalls(full); err != nil {
			failed("cannot allow container traffic in the host firewall", "err", err)
		}
		d.resolver.update()
		d.updateSandboxes(ctx)
	} else {
		d.resolver.followRecords()
	}
	d.takeWaiting(ctx)
	for table, err := range out {
		if err != nil {
			failed("network not applied", "table", table, "err", err)
		}
	}
	return out
}

// OpenPort keeps one TCP port of the node open in foreign firewalls, in place of the one before. 0 is none.
func (d *Driver) OpenPort(port uint16) error {
	return d.step(func() error {
		d.firewall.SetPort(port)
		return d.passFirewalls(true)
	})
}

// HasMesh reports whether the kernel has a cluster's networks. After a reboot it has none until the first Set.
func (d *Driver) HasMesh() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hasMesh()
}

func (d *Driver) hasMesh() bool {
	if d.have {
		return true
	}
	_, err := d.host.Conn.Link(ident.MeshDevice) // That of an earlier daemon carries traffic before the first Set.
	return err == nil
}

// passFirewalls lets the traffic of the mesh and the bridges through foreign firewalls.
func (d *Driver) passFirewalls(full bool) error {
	devices := d.bridges.Devices()
	if d.hasMesh() {
		devices = append(devices, ident.MeshDevice, ident.GatewayPrefix+"*")
	}
	var local []string // table skein_crypt says what they may bring
	_, err := d.host.Conn.Link(ident.TunnelDevice)
	if err == nil {
		local = append(local, ident.TunnelDevice)
	}
	if err == nil && d.cfg.NodePort != 0 {
		local = append(local, ident.MeshDevice)
	}
	return d.firewall.Pass(devices, local, full)
}

// mendWithin is the promise: what somebody deletes is back in this time.
const mendWithin = 10 * time.Second

// damageSettles is the wait between the kernel's notice of a deletion and the repair.
const damageSettles = 20 * time.Millisecond

// Run mends what changes in the kernel until ctx is done: at once what the kernel announces in the node's namespace. For the rest, large nodes
// are looked at less often than CheckEvery says, but often enough for the promise.
func (d *Driver) Run(ctx context.Context) error {
	var tunnel sync.WaitGroup
	tunnel.Go(func() { d.encryption.tunnel.Run(ctx) })
	tunnel.Go(func() { d.followTunnel(ctx) })
	tunnel.Go(func() { d.proveWays(ctx) })
	tunnel.Go(func() { d.watchLost(ctx) })
	tunnel.Go(func() { d.measurePaths(ctx) })
	tunnel.Go(func() { d.watchTunnels(ctx) })
	damage := make(chan struct{}, 1)
	tunnel.Go(func() {
		err := d.host.WatchDamage(ctx, func() { poke(damage) })
		if err != nil {
			d.log.Warn("what other programs delete is repaired only after some seconds", "err", err)
		}
	})
	defer tunnel.Wait()
	timer := time.NewTimer(d.opts.CheckEvery)
	defer timer.Stop()
	var comparison time.Duration // how long the last one took
	var last time.Time           // and when it ended
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-damage: // programs change many things in a row, and some never stop: comparisons get a tenth of the time
			if backoff.Sleep(ctx, max(damageSettles, min(10*comparison, d.opts.CheckEvery)-time.Since(last))) != nil {
				return nil
			}
		}
		d.forgetOldGateways(time.Now())
		start := time.Now()
		compared, err := d.checkIfChanged(ctx)
		if err != nil {
			d.log.Error("network check", "err", err)
		}
		took := time.Since(start)
		if compared {
			comparison, last = took, time.Now()
		}
		if rest := 500 * took; rest <= d.opts.CheckEvery {
			timer.Reset(aligned.Next(d.opts.CheckEvery))
		} else {
			timer.Reset(max(d.opts.CheckEvery, min(rest, mendWithin-time.Second-2*comparison, 2*d.opts.CheckEvery)))
		}
	}
}

func validate(cfg Config) error {
	bad := func(format string, a ...any) error {
		return fmt.Errorf("network config: "+format+": %w", append(a, errdefs.ErrInvalidArgument)...)
	}
	if cfg.Self.Index < 1 || cfg.Self.Index > ident.MaxNode {
		return bad("own node index %d is not in 1..%d", cfg.Self.Index, ident.MaxNode)
	}
	if !cfg.MeshPool.IsValid() || !cfg.MeshPool.Addr().Is4() || cfg.MeshPool.Bits() > 21 {
		return bad("mesh pool %s must be an IPv4 prefix of at most 21 bits", cfg.MeshPool)
	}
	if cfg.MeshPool6.IsValid() && (!cfg.MeshPool6.Addr().Is6() || cfg.MeshPool6.Bits() != 48) {
		return bad("IPv6 prefix %s of the mesh must have 48 bits", cfg.MeshPool6)
	}
	if cfg.DataPort == 0 {
		return bad("data port is missing")
	}
	seen := map[uint32]string{cfg.Self.Index: cfg.Self.Hostname}
	for _, p := range cfg.Peers {
		if p.Index < 1 || p.Index > ident.MaxNode || !p.Underlay.IsValid() {
			return bad("node %q: index %d is not in 1..%d or address %q is not valid", p.Hostname, p.Index, ident.MaxNode, p.Underlay)
		}
		if other, ok := seen[p.Index]; ok {
			return bad("nodes %q and %q share index %d", other, p.Hostname, p.Index)
		}
		seen[p.Index] = p.Hostname
	}
	for _, n := range cfg.Networks {
		if n.VNI == 0 || n.VNI >= 1<<24 || n.VNI == ident.MeshVNI {
			return bad("network %q: VNI %d is not in 1..16777215 or is reserved for the mesh", n.Name, n.VNI)
		}
		if !n.Subnet4.IsValid() || !n.Subnet4.Addr().Is4() {
			return bad("network %q: subnet %q is not IPv4", n.Name, n.Subnet4)
		}
	}
	return nil
}
