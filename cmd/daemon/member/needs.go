package member

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"google.golang.org/grpc"

	"skein/agent"
	"skein/agent/cluster/underlay"
	"skein/agent/conditions"
	"skein/agent/images/registry"
	"skein/agent/task"
	"skein/agent/volumes/csinode"
	"skein/agent/volumes/lease"
	"skein/agent/volumes/volumesync"
	"skein/manager/api"
	"skein/manager/api/route"
)

// Node is what a Member needs of its machine. All members are required.
type Node struct {
	Tasks      task.Executor
	Containers Containers
	Network    Network
	Host       Host
	Proxy      Proxy
	Services   Services
	Conditions *conditions.Monitor
	LeaseStuck func() bool // see agent.Config
}

// Containers is for ending tasks when the daemon stays away, see unattended.Config.
type Containers interface {
	Started(taskID string) bool
	HasVolume(ctx context.Context, containerID string) (bool, error)
	EndAfter(ctx context.Context, containerID string, after time.Duration) error
}

// Network is the cluster's networks on this node.
type Network interface {
	agent.NetChecker
	underlay.Tunnel
	// Tables returns what applies the cluster's tables. It is called for each agent.
	Tables() agent.Network
	// Surviving is Tables without the proxy, for the networks that the last daemon has left in the kernel. It is false after a reboot.
	Surviving() (agent.Network, bool)
	// Silent returns those of the nodes, by index, whose tunnel carries nothing.
	Silent(ctx context.Context, nodes []uint32) ([]uint32, error)
	// NewlySilent is for agent.Config.
	NewlySilent(ctx context.Context, nodes []uint32, age time.Duration) bool
	// Detach takes the node's own containers off the networks, and Remove removes these. Both may be repeated.
	Detach(context.Context) error
	Remove(context.Context) error
}

// Host is what the managers are to know of the machine, see agent.Config.
type Host interface {
	Addrs() []string
	Facts(context.Context) (*api.NodeFacts, error)
	FactsChanged() <-chan struct{}
	CryptKeys() *api.NodeCrypt
	// CryptKeysChanged receives when CryptKeys has another answer.
	CryptKeysChanged() <-chan struct{}
	// Routes lists the IPv4 destinations that the address pools of a new cluster must not overlap.
	Routes() ([]netip.Prefix, error)
}

// Proxy serves the cluster's HTTP routes; agent/proxy implements it.
type Proxy interface {
	Follow(ctx context.Context, nodeID string, dial func(context.Context) (*grpc.ClientConn, error)) error
	AskApp(ctx context.Context, domain string) error
	TestTransport(route.Route) http.RoundTripper
	Leave(context.Context)
}

// Services is what else the node does in a cluster. Register and Parts are called each time that it begins to take part, also in
// another role.
type Services interface {
	// Register offers the node's gRPC services. called and ended are for agent.Server.
	Register(s grpc.ServiceRegistrar, called func(*api.ManagersCall) error, ended func(context.Context, []string) error)
	// Parts returns what is to run until its context ends, by the name that it has in the log.
	Parts(Links) map[string]func(context.Context) error
	// Connected says that a session with the leader has begun. It must not block.
	Connected()
	// Left says that the node has left its cluster. It may be repeated.
	Left(context.Context) error
	// SetRegistryTokens takes the cluster's tokens for the node's registry.
	SetRegistryTokens([]*api.RegistryToken)
}

// Links connect the node's services with one cluster, in one role.
type Links struct {
	// Images and API yield other nodes' connections for images and for relayed requests.
	Images, API net.Listener
	Volumes     volumesync.Cluster
	Leases      lease.Cluster
	CSI         csinode.Cluster
	// DialNode connects to a node, and to no other that has its address.
	DialNode func(id, addr string) (*grpc.ClientConn, error)
	Registry registry.Cluster
	// ImageNames is nil on a worker. Until ctx ends, it calls f whenever the names of images change, and after the time that f returns.
	ImageNames func(ctx context.Context, f func(self string, managers []string, names []*api.ImageNameRecord) time.Duration)
}
