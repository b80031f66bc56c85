package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"skein/agent"
	"skein/agent/cluster/identity"
	"skein/agent/cluster/liveness"
	"skein/agent/cluster/offline"
	"skein/agent/cluster/transport"
	"skein/agent/cluster/underlay"
	"skein/agent/images/registry"
	"skein/agent/volumes/csinode"
	"skein/agent/volumes/lease"
	"skein/agent/volumes/volumesync"
	"skein/manager"
	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/api/volumepb"
	"skein/manager/auth/authz"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	managerReady = 30 * time.Second // to open and replay the log
	joinWait     = 30 * time.Second // until the cluster takes the new node
	goodbyeWait  = 3 * time.Second  // for the leader to hear that the node goes
	leaveWait    = 10 * time.Second // for the group to let a manager go
	silentFor    = 8 * time.Second  // without a session: an election is over by then
)

// clusterNode is this node's part in a cluster while it lasts: the port to other nodes, the agent, and a manager if the role says so.
type clusterNode struct {
	id       *identity.Identity
	role     string // that this part was started in; the certificate's may be newer
	settings settings
	addr     netip.AddrPort // settings.RPCAddr
	services Services
	log      *slog.Logger
	mux      *transport.Mux
	server   *transport.Server
	agent    *agent.Agent
	gossip   *liveness.Liveness
	underlay *underlay.Underlay
	guard    *offline.Guard
	manager  *manager.Manager // nil on workers
	control  api.ControlClient

	cancel    context.CancelFunc
	parts     sync.WaitGroup
	session   chan struct{}         // closed at the first session with a manager
	connected func()                // closes it
	failed    chan error            // why the manager ended, if it did by itself
	done      chan struct{}         // closed by stop
	switched  chan struct{}         // capacity 1: the certificate is of another role now
	creds     chan *api.Credentials // capacity 1: the newest that the managers said
	expelled  chan error            // capacity 1: the cluster removed this node

	mu           sync.Mutex
	conns        map[string]*grpc.ClientConn // to agents, by node and address; nil after stop
	wanted       string                      // role in the store, empty before the first session
	wasManager   bool                        // as the store says
	refusedSince time.Time                   // since when managers refuse this node; zero: they do not
}

// startNode opens the port and runs the parts. With found it makes a new cluster.
func (m *Member) startNode(id *identity.Identity, s settings, found *founding) (*clusterNode, error) {
	addr, err := netip.ParseAddrPort(s.RPCAddr)
	if err != nil {
		return nil, fmt.Errorf("advertised address %q: %w", s.RPCAddr, err)
	}
	mux, err := transport.Listen(transport.Config{
		Addr: s.Listen, NodeID: id.NodeID(), Server: id.ServerTLS(), Client: id.ClientTLS(""), Logger: m.log,
	})
	if err != nil {
		return nil, err
	}
	packets, err := net.ListenPacket("udp", s.Listen)
	if err != nil {
		mux.Close()
		return nil, fmt.Errorf("open the gossip port: %w", err)
	}
	n := &clusterNode{
		id: id, role: id.Role(), settings: s, addr: addr, services: m.node.Services, log: m.log, mux: mux,
		session: make(chan struct{}), failed: make(chan error, 1), done: make(chan struct{}), switched: make(chan struct{}, 1),
		creds: make(chan *api.Credentials, 1), expelled: make(chan error, 1), conns: map[string]*grpc.ClientConn{},
	}
	n.connected = sync.OnceFunc(func() { close(n.session) })
	if err := n.build(m, packets); err != nil {
		mux.Close()
		packets.Close()
		return nil, err
	}
	n.run(m.node)
	if err := n.awaitManager(found); err != nil {
		n.stop()
		return nil, err
	}
	return n, nil
}

// build puts manager, server, agent and gossip together; nothing runs yet.
func (n *clusterNode) build(m *Member, packets net.PacketConn) (err error) {
	var opts []grpc.ServerOption
	if n.role == api.RoleManager {
		if n.manager, err = manager.New(n.managerConfig(m)); err != nil {
			return err
		}
		n.control = n.manager.Control()
		opts = append(opts, n.manager.ServerOptions()...)
	} else {
		az := authz.New(authz.Config{Role: n.roleOf, Logger: n.log})
		opts = append(opts, grpc.ChainUnaryInterceptor(az.Unary()), grpc.ChainStreamInterceptor(az.Stream()))
	}
	n.server = transport.NewServer(opts...)
	if n.manager != nil {
		n.manager.Register(n.server)
	}
	dir, log := m.agentDir(), n.log.With("component", "agent")
	n.underlay = underlay.New(underlay.Config{Network: m.node.Network.Tables(), Tunnel: m.node.Network, Callers: n.mux.Relay(), DialRelay: n.dialRelay, Log: log})
	n.guard = m.newGuard(n.underlay, n.led, log)
	n.agent, err = agent.New(agent.Config{
		NodeID: n.id.NodeID(), Hostname: m.cfg.Hostname, UnderlayAddr: n.settings.Underlay, RPCAddr: n.settings.RPCAddr, Role: n.role,
		StateDir: dir, Seeds: n.seeds(), Executor: m.node.Tasks, Network: n.guard, Log: log,
		Dial:   func(_ context.Context, addr string) (*grpc.ClientConn, error) { return n.dialManager(addr) },
		OnNode: n.noteRecord, OnRefused: n.noteRefusal, OnCredentials: n.noteCredentials,
		TLS: n.id.TLS, ProvesGeneration: n.id.ProvesGeneration, OwnManager: n.ownManager, Conditions: m.node.Conditions,
		Addrs: m.node.Host.Addrs, Crypt: func() *api.NodeCrypt { return n.withInsidePort(m.node.Host.CryptKeys()) }, Facts: m.node.Host.Facts,
		FactsChanged: m.node.Host.FactsChanged(), NewlySilent: m.node.Network.NewlySilent, LeaseStuck: m.node.LeaseStuck,
	})
	if err != nil {
		return err
	}
	recoverypb.RegisterNodeServer(n.server, agent.RecoveryServer{Agent: n.agent})
	n.services.Register(n.server, n.agent.FollowManagers, n.noteTasksEnded)
	n.gossip, err = n.liveness(packets)
	return err
}

// led reports whether this node hears from a leader.
func (n *clusterNode) led() bool { return n.agent.Status().Connected }

func (n *clusterNode) ownManager() (generation uint64, led bool) {
	if n.manager == nil {
		return 0, false
	}
	return n.manager.Generation(), n.manager.LeaderAddr() != ""
}

// roleOf is a worker's knowledge of roles, for authz: managers are those of the list that the leader keeps this node up to date with. The
// certificate alone would be good for months after a demotion.
func (n *clusterNode) roleOf(_ context.Context, id api.NodeIdentity) (string, error) {
	list := n.agent.Managers()
	if len(list) == 0 {
		return "", errkind.Unavailable("this node does not know the managers yet; try again")
	}
	if slices.ContainsFunc(list, func(p *api.ManagerPeer) bool { return p.NodeId == id.NodeID }) {
		return api.RoleManager, nil
	}
	return api.RoleWorker, nil
}

func (n *clusterNode) seeds() []string {
	if n.manager != nil {
		return append([]string{n.settings.RPCAddr}, n.settings.Seeds...)
	}
	return n.settings.Seeds
}

func (n *clusterNode) managerConfig(m *Member) manager.Config {
	acme := m.cfg.ACME
	acme.AskApp = m.node.Proxy.AskApp
	return manager.Config{
		NodeID: n.id.NodeID(), ClusterID: n.id.ClusterID(), StateDir: m.dir, RPCAddr: n.settings.RPCAddr,
		RaftListener: n.mux.Raft(),
		DialRaft:     func(ctx context.Context, addr string) (net.Conn, error) { return n.mux.Dial(ctx, addr, api.ALPNRaft) },
		DialManager:  n.dialManager, DialNode: n.dialNode, Join: n.settings.Seeds, Known: n.managers, Disconnect: n.mux.Disconnect,
		Reserve: m.cfg.Reserve, ResticDir: m.cfg.ResticDir, Keys: m.keys, Certificate: n.id.Certificate, ACME: acme,
		OwnProxy:    m.node.Proxy.TestTransport,
		AskRegistry: m.cfg.AskRegistry, OpenPacked: m.cfg.OpenPacked,
		Events:     m.cfg.Events,
		Conditions: m.node.Conditions,
		Followed:   n.followedCluster,
		Fatal:      m.endManager,
		Logger:     n.log,
	}
}

// followedCluster needs the agent, which is built after the manager but before that runs.
func (n *clusterNode) followedCluster() (generation uint64, managers []*api.ManagerPeer) {
	return n.agent.Followed()
}

func (n *clusterNode) dialManager(addr string) (*grpc.ClientConn, error) {
	opts := append(transport.FixedWindows(), grpc.WithChainUnaryInterceptor(n.addHeaders))
	opts = append(opts, n.dialOptions(addr == n.settings.RPCAddr)...)
	return transport.DialGRPC(n.reach(addr), n.id.ClientTLS(api.RoleManager), opts...)
}

func (n *clusterNode) addHeaders(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return invoke(metadata.AppendToOutgoingContext(ctx, n.agent.Headers()...), method, req, reply, conn, opts...)
}

func (n *clusterNode) dialOptions(own bool) []grpc.DialOption {
	if !own {
		return nil
	}
	return []grpc.DialOption{transport.WithoutPings()}
}

// reach is where to dial an address: this node's own port is reached from inside, since the advertised address may be a translated one.
func (n *clusterNode) reach(addr string) string {
	if addr != n.settings.RPCAddr {
		return addr
	}
	return localAddress(n.settings.Listen)
}

func (n *clusterNode) liveness(packets net.PacketConn) (*liveness.Liveness, error) {
	return liveness.New(liveness.Config{
		NodeID: n.id.NodeID(), Advertise: n.addr, Packets: transport.PacketsWithRawCalls(packets), Streams: n.mux.Gossip(), Keys: n.id.GossipKeys(),
		Dial: func(ctx context.Context, id, addr string) (net.Conn, error) {
			return n.dialStream(ctx, id, addr, api.ALPNGossip)
		},
		Inside: n.underlay.Inside,
		Peers:  n.managers,
		OnDead: func(nodeID string) {
			n.guard.Suspect(nodeID)
			if n.manager != nil {
				n.manager.Hint(nodeID)
			}
		},
		Log: n.log.With("component", "liveness"),
	})
}

// managers are the addresses of all managers known, the newest list first.
func (n *clusterNode) managers() []string {
	var out []string
	for _, p := range n.agent.Managers() {
		out = append(out, p.RpcAddr)
	}
	for _, s := range n.settings.Seeds {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// run starts the parts; stop ends them.
func (n *clusterNode) run(node Node) {
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	part := func(name string, f func(context.Context) error) {
		n.parts.Go(func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				n.log.Error("a part of this node ended", "part", name, "err", err)
			}
		})
	}
	part("transport", n.mux.Run)
	part("relay", n.underlay.Run)
	part("gossip", n.gossip.Run)
	part("agent", n.agent.Run)
	part("dead nodes without a leader", n.guard.Run)
	announcer := &offline.Announcer{Guard: n.guard, NodeID: n.id.NodeID(), Reports: n.agent.Reports, Tell: n.tellTasksEnded, GossipWatches: n.gossip.Watches}
	part("ended tasks without a leader", announcer.Run)
	part("tasks without a daemon", offline.NewTeller(offline.TellerConfig{
		Assignments: n.agent.Assignments, Reports: n.agent.Reports, Led: n.led, Logger: n.log.With("component", "agent"),
		Started: node.Containers.Started, HasVolume: node.Containers.HasVolume, EndAfter: node.Containers.EndAfter,
	}).Run)
	part("keys of encrypted networks", func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-node.Host.CryptKeysChanged():
				n.agent.CryptChanged()
			}
		}
	})
	for name, f := range n.services.Parts(n.links()) {
		part(name, f)
	}
	part("routes", func(ctx context.Context) error { return node.Proxy.Follow(ctx, n.id.NodeID(), n.dialAnyManager) })
	part("address in the certificate", n.keepAddressCertified)
	part("credentials", n.keepCredentials)
	part("certificate renewal", func(ctx context.Context) error {
		return n.id.Run(ctx, identity.Renewal{Dial: n.dialAnyManager, Renewed: n.noteRenewal, Logger: n.log})
	})
	part("rpc server", func(ctx context.Context) error { return n.server.Serve(ctx, n.mux) })
	if n.manager != nil {
		part("validity of the certificate", func(ctx context.Context) error {
			return keepValid(ctx, n.manager.Store(), n.id, n.noteRenewal, n.log)
		})
		part("manager", func(ctx context.Context) error {
			err := n.manager.Run(ctx)
			if ctx.Err() == nil {
				n.failed <- err
			}
			return err
		})
	}
}

func (n *clusterNode) links() Links {
	l := Links{
		Images:   n.mux.Images(),
		API:      n.mux.API(),
		Volumes:  volumesync.Cluster{NodeID: n.id.NodeID(), Stopping: n.agent.Stopping, Assignments: n.agent.Assignments, Leader: leaderOf(n, volumepb.NewVolumesClient)},
		Leases:   lease.Cluster{NodeID: n.id.NodeID(), Leader: leaderOf(n, volumepb.NewLeasesClient), Node: Client(n.dialNode, volumepb.NewNodeLeasesClient)},
		CSI:      csinode.Cluster{NodeID: n.id.NodeID(), Leader: leaderOf(n, volumepb.NewClusterVolumesClient)},
		DialNode: n.dialNode,
		Registry: registry.Cluster{
			Address: n.addr.Addr(), Server: n.id.ServerTLS(), Client: n.id.ClientTLS(""),
			IsManager: func(ctx context.Context, id api.NodeIdentity) bool {
				role, err := n.roleOf(ctx, id)
				return err == nil && role == api.RoleManager
			},
		},
	}
	if n.manager != nil {
		l.ImageNames = n.followImageNames
	}
	return l
}

// dialAnyManager prefers the manager of the session: it answers, and has heard of this node's newest role.
func (n *clusterNode) dialAnyManager(context.Context) (*grpc.ClientConn, error) {
	if st := n.agent.Status(); st.Connected && st.Leader != n.settings.RPCAddr {
		return n.dialManager(st.Leader)
	}
	list := n.managers()
	if others := slices.DeleteFunc(slices.Clone(list), func(a string) bool { return a == n.settings.RPCAddr }); len(others) > 0 {
		list = others // this node's own manager may be the one that is going
	}
	if len(list) == 0 {
		return nil, errkind.Unavailable("no manager of the cluster is known")
	}
	return n.dialManager(list[time.Now().UnixNano()%int64(len(list))])
}

// awaitManager returns when the manager answers requests, and has made the new cluster if there is one to make.
func (n *clusterNode) awaitManager(found *founding) error {
	if n.manager == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), managerReady)
	defer cancel()
	select {
	case <-n.manager.Ready():
	case err := <-n.failed:
		return fmt.Errorf("start this node's manager: %w: restore the file; or, while other managers live, %s; or, if this is the only manager left, make a cluster of what can be read with \"docker swarm init --force-new-cluster\"", err, seeManual)
	case <-ctx.Done():
		return fmt.Errorf("start this node's manager: its log was not open within %v", managerReady)
	}
	if found == nil {
		return nil
	}
	if err := n.manager.InitCluster(ctx, found.spec); err != nil {
		return err
	}
	return n.joined(ctx)
}

// joined waits until the cluster has taken the node.
func (n *clusterNode) joined(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	for n.manager != nil {
		changed := n.manager.Changed()
		if id, _, _ := n.manager.Leader(); id != "" {
			break
		}
		select {
		case <-changed:
		case err := <-n.failed:
			return fmt.Errorf("join the managers: %w", err)
		case <-ctx.Done():
			return errkind.Unavailable("join the managers: no leader was heard of within %v: is %s reachable from the other managers? A manager must be; a machine behind NAT can be a worker", joinWait, n.settings.RPCAddr)
		}
	}
	select {
	case <-n.session:
		return nil
	case <-ctx.Done():
		st := n.agent.Status()
		return errkind.Unavailable("no session with a manager within %v: %s", joinWait, st.Err)
	}
}

// leave tells the group that this manager goes, and the leader that the node does. It reports whether the group goes on without it.
func (n *clusterNode) leave(ctx context.Context) (released bool) {
	if n.manager != nil && len(n.manager.Managers()) == 1 {
		return false
	}
	if n.manager != nil {
		ctx, cancel := context.WithTimeout(ctx, leaveWait)
		defer cancel()
		err := n.manager.Leave(ctx)
		if err != nil {
			n.log.Warn("leaving without the group's consent", "err", err)
		}
		released = err == nil
	}
	ctx, cancel := context.WithTimeout(ctx, goodbyeWait)
	defer cancel()
	if err := n.agent.Leave(ctx); err != nil {
		n.log.Warn("cannot notify the managers that this node is leaving; they mark it down when its lease expires", "err", err)
	}
	return released
}

// stop ends all parts and waits for them.
func (n *clusterNode) stop() {
	n.mu.Lock()
	stopped := n.conns == nil
	n.mu.Unlock()
	if stopped {
		return
	}
	close(n.done)
	n.cancel()
	n.mux.Close()
	n.parts.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.Close()
	}
	n.conns = nil
}

// info is the node's word on the cluster, without asking anybody.
func (n *clusterNode) info() swarm.Info {
	in := swarm.Info{
		NodeID: n.id.NodeID(), NodeAddr: n.addr.Addr().String(), LocalNodeState: swarm.LocalNodeStateActive, ControlAvailable: n.manages(),
	}
	for _, p := range n.agent.Managers() {
		in.RemoteManagers = append(in.RemoteManagers, swarm.Peer{NodeID: p.NodeId, Addr: p.RpcAddr})
	}
	if _, until := n.id.Validity(); time.Now().After(until) && n.manager != nil {
		in.Error = fmt.Sprintf("the certificate of this manager expired on %s: it renews it within a minute, or its log says why not", until.UTC().Format(time.RFC3339))
	} else if time.Now().After(until) {
		in.Error = fmt.Sprintf("the certificate of this node expired on %s because it could not reach the managers in time: leave with \"docker swarm leave --force\" and join again", until.UTC().Format(time.RFC3339))
	} else if st := n.agent.Status(); !st.Connected && st.Err != "" && time.Since(st.Since) > silentFor {
		in.Error = fmt.Sprintf("no session with a manager for %s: %s", time.Since(st.Since).Round(time.Second), st.Err)
	}
	return in
}

// nodeAddr is where a manager reaches a node, "" if it knows none of that id.
func (n *clusterNode) nodeAddr(id string) (addr string) {
	n.manager.Store().View(func(tx store.ReadTx) { addr = tx.Node(id).GetRpcAddr() })
	return addr
}

// agentOf returns a client of a node's agent service. Connections are kept.
func (n *clusterNode) agentOf(nodeID string) (api.AgentClient, error) {
	addr := n.nodeAddr(nodeID)
	if addr == "" {
		return nil, errkind.NotFound("node %s not found", nodeID)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		return nil, errors.New("this node is leaving the cluster")
	}
	c := n.conns[nodeID+addr]
	if c == nil {
		var err error
		if c, err = n.dialNode(nodeID, addr); err != nil {
			return nil, fmt.Errorf("reach node %s: %w", nodeID, err)
		}
		n.conns[nodeID+addr] = c
	}
	return api.NewAgentClient(c), nil
}
