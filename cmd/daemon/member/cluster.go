package member

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/cluster/identity"
	"skein/manager"
	"skein/manager/api"
	"skein/manager/api/metric"
	"skein/manager/api/site"
	"skein/manager/auth/users"
	"skein/manager/store"
	"skein/runtime/errkind"
)

var (
	errLocked  = errkind.Unavailable("%s", textLocked)
	errNotPart = errkind.Unavailable("%s", textNotPart)
)

// Cluster is the cluster that this node is in at the moment, if any. It is made before the node's parts, which ask it, and they before
// the Member, which drives them. Its methods are safe for concurrent use, and none waits for an operation of the Member.
type Cluster struct {
	dir    string
	images imagesConn
	// entering is set while the node founds, joins or restores a cluster.
	entering atomic.Bool

	mu           sync.RWMutex
	state        state
	stateChanged chan struct{} // closed and replaced with each new state
}

// state is what the node is.
type state struct {
	running *clusterNode // nil: not in a cluster. While the role changes it is the former one, ended.
	err     error        // why a node that should be in a cluster is not; errLocked while a manager waits for its key
	note    string       // why a node that was in a cluster is not any more
}

// NewCluster returns that of a node which keeps its membership in dir.
func NewCluster(dir string) *Cluster { return &Cluster{dir: dir, stateChanged: make(chan struct{})} }

func (c *Cluster) set(n *clusterNode, err error, note string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = state{n, err, note}
	close(c.stateChanged)
	c.stateChanged = make(chan struct{})
}

func (c *Cluster) get() state {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.state
}

func (c *Cluster) current() *clusterNode { return c.get().running }
func (c *Cluster) locked() bool          { return c.get().err == errLocked }

// Member reports whether this node is part of a cluster, be it cut off or just starting.
func (c *Cluster) Member() bool { return c.current() != nil || identity.Exists(c.dir) }

// MayHoldClusterData is Member, and also true for a node that has lost its certificate. Services may still count on its volumes.
func (c *Cluster) MayHoldClusterData() bool { return c.Member() || c.hasHadSession() }

// hasHadSession looks for the directory that a node's first session makes. Leaving the cluster removes it.
func (c *Cluster) hasHadSession() bool {
	_, err := os.Stat(c.agentDir())
	return err == nil
}

func (c *Cluster) agentDir() string { return filepath.Join(c.dir, "agent") }

// Address is where other nodes reach this one. It is not valid unless the node takes part in a cluster.
func (c *Cluster) Address() netip.Addr {
	n := c.current()
	if n == nil {
		return netip.Addr{}
	}
	return n.addr.Addr()
}

// SwarmInfo is the Swarm part of docker info.
func (c *Cluster) SwarmInfo(context.Context) swarm.Info {
	// In this order, an operation that ends in between cannot make the node look inactive.
	entering := c.entering.Load()
	s := c.get()
	switch {
	case s.running != nil:
		return s.running.info()
	case entering:
		return swarm.Info{LocalNodeState: swarm.LocalNodeStatePending}
	case s.err == errLocked:
		return swarm.Info{LocalNodeState: swarm.LocalNodeStateLocked, Error: s.err.Error()}
	case s.err != nil:
		return swarm.Info{LocalNodeState: swarm.LocalNodeStateError, Error: s.err.Error()}
	}
	return swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive, Error: s.note}
}

// Healthy reports whether the node is where it should be: in its cluster, or in none by its owner's wish.
func (c *Cluster) Healthy() bool {
	s := c.get()
	return s.err == nil && s.note == ""
}

// Connected reports whether the node has a session with the leader.
func (c *Cluster) Connected() bool {
	n := c.current()
	return n != nil && n.led()
}

// ManagerReady reports whether the node is a manager that knows a leader, and whose disk works.
func (c *Cluster) ManagerReady() bool {
	n := c.current()
	return n != nil && n.manages() && n.manager.TakesRequests()
}

// Collect adds the metrics of agent and manager.
func (c *Cluster) Collect(set *metric.Set) {
	n := c.current()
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

// Control is the client of the cluster's control service.
func (c *Cluster) Control(context.Context) (api.ControlClient, error) {
	n, err := c.managerNode()
	if err != nil {
		return nil, err
	}
	return n.control, nil
}

// Agent is the client of a node's agent service.
func (c *Cluster) Agent(_ context.Context, nodeID string) (api.AgentClient, error) {
	n, err := c.managerNode()
	if err != nil {
		return nil, err
	}
	return n.agentOf(nodeID)
}

// NameOf is users.Index.NameOf on a manager, and "" elsewhere.
func (c *Cluster) NameOf(kind, ref string) string {
	n := c.current()
	if n == nil || n.manager == nil {
		return ""
	}
	return users.Index{Store: n.manager.Store()}.NameOf(kind, ref)
}

// APICertificate is what this node shows to a client that has dialled an address of it over TCP. Only a manager has one.
func (c *Cluster) APICertificate(hostname string, dialled net.Addr, names []string) (*tls.Certificate, error) {
	n, err := c.managerNode()
	if err != nil {
		return nil, err
	}

	host, _, _ := net.SplitHostPort(dialled.String())
	names = append([]string{hostname, "localhost", n.addr.Addr().String(), host}, names...)

	// A client that dials an IP address sends no server name, and NAT hides which address it has dialled.
	// A stale address does no harm: whoever has it now lacks the certificate's key.
	n.manager.Store().View(func(tx store.ReadTx) {
		if public := site.NotedAddress(tx.Node(n.id.NodeID()).GetLabels()); public != "" {
			names = append(names, public)
		}
	})
	return users.ServerCertificate(n.manager.Store(), names)
}

func (c *Cluster) managerNode() (*clusterNode, error) {
	s := c.get()
	switch {
	case s.err == errLocked:
		return nil, errLocked
	case s.err != nil:
		return nil, errkind.Unavailable("this node cannot take part in its swarm: %v", s.err)
	case s.running == nil:
		return nil, errkind.Unavailable("%s", textNotManager)
	case !s.running.manages():
		return nil, errkind.Unavailable("%s", textWorker)
	}
	return s.running, nil
}
