// Package overlay programs this node's container networks.
//
// Set receives the whole desired state and makes the kernel agree with it; calling it twice changes nothing, and a crash half-way is
// repaired by the next call. Everything it creates carries our prefix or lives in our nft tables, so leftovers can be told from other
// people's objects. It knows addresses, names and VNIs, never tasks or orchestration. Used by agent/engine.
package overlay

import (
	"net/netip"

	"skein/overlay/crypt"
	"skein/overlay/dns"
	"skein/overlay/ident"
	"skein/runtime/immutable"
)

// Config is the whole desired state of this node's networks.
type Config struct {
	Self     Node   // this node
	Peers    []Node // every other node of the cluster
	Networks []Network
	// Mesh is everything published in the cluster: each entry's port answers on this node.
	Mesh Mesh
	// DataPort is the VXLAN UDP port.
	DataPort uint16
	// MeshPool is the pool of node blocks: node i owns the i-th /22 of it; the first address of a block is the node's own.
	MeshPool netip.Prefix
	// MeshPool6 is the cluster's IPv6 prefix of 48 bits, or invalid: node i owns the i-th /112 of its first /64.
	MeshPool6 netip.Prefix
	// NodeAddrs are further addresses of nodes, of both families: a client that has one is a process of a node.
	NodeAddrs []netip.Addr
	// Keys are the nodes' WireGuard keys by index, a node's oldest first.
	Keys       map[uint32][]crypt.Key
	Encryption Encryption
	// PlainSites are those whose nodes may talk to each other in plain.
	PlainSites []string
	// Relays are the nodes that all others can call.
	Relays []uint32
	// NodePort, if set, is the port at which other nodes call this one over the mesh.
	NodePort uint16
	// KernelWireGuard lets the tunnel be the kernel's.
	KernelWireGuard bool

	noIPv6 bool // the kernel has none, so such addresses of records are ignored
}

// Encryption says whether all VXLAN packets travel in WireGuard. Those of encrypted networks always do.
type Encryption uint8

// While encryption starts or stops, a node takes packets both ways.
const (
	EncryptionOff Encryption = iota
	EncryptionStarting
	EncryptionOn
	EncryptionStopping
)

// Node is a cluster member as the network sees it.
type Node = ident.Node

// Network is one VXLAN network that has an endpoint on this node.
type Network struct {
	ID      string
	Name    string
	VNI     uint32
	Subnet4 netip.Prefix
	Subnet6 netip.Prefix // invalid when the network has none
	// More are further ranges, of either family, whose addresses are on the network too. They only become more.
	More []netip.Prefix
	// Router4 and Router6 are the routers' addresses, the same on every node; invalid: the first ones of the subnets.
	Router4, Router6 netip.Addr
	MTU              int  // 0: derived from the underlay
	Internal         bool // no gateway leg for its endpoints
	// Encrypted networks leave the node inside WireGuard only.
	Encrypted bool
	Records
}

// Service is a name with a VIP on one network.
type Service struct {
	ID         string
	Names      []string
	VIP4, VIP6 netip.Addr // invalid with DNSRR
	DNSRR      bool
	Ports      []dns.Port // with names, for SRV queries
	// SingleReplica lets its names lead to its task before that is ready.
	SingleReplica bool
	// VIPOnly keeps its tasks' addresses out of the answers for its names, even if one of those is their host name.
	VIPOnly bool
	// Stack is the stack whose names its tasks resolve first. It is empty for a service outside any stack.
	Stack string
	// DelayedPorts are TCP ports of its VIPs at which new connections wait: see delayed.go.
	DelayedPorts []uint16
}

// EndpointState decides what an endpoint takes part in: all states have routes; only Ready ones are in VIPs, the mesh and DNS.
// The exceptions are names that stand for one task: see unready.go.
type EndpointState string

// States of an endpoint.
const (
	// Waiting endpoints were not told to start yet. No name leads to them: a connection would hang instead of being refused.
	Waiting  EndpointState = "waiting"
	Starting EndpointState = "starting"
	Ready    EndpointState = "ready"
	Draining EndpointState = "draining"
	// Lost endpoints are on a node that the managers call down. They may well be alive.
	Lost EndpointState = "lost"
)

// Endpoint is one container on one network.
type Endpoint struct {
	ID        string // task or container id
	ServiceID string // empty for a plain container
	Node      uint32 // index
	Addr4     netip.Addr
	Addr6     netip.Addr
	State     EndpointState
	Names     []string // names of this container besides the service's
	// AwaitsListener marks a task that is unready only until it listens on some port: see lookupPeers.
	AwaitsListener bool
}

// Mesh is the routing mesh: published ports of the cluster and their backends' gateway addresses.
type Mesh struct {
	MTU int // 0: derived from the underlay
	// Services and Backends are by their ids. As with Records, derive each version from the one before.
	Services immutable.Map[string, *MeshService]
	Backends immutable.Map[string, *Backend]
}

// MeshService is a service whose ports answer on every node.
type MeshService struct {
	ID    string
	Ports []PublishedPort
}

// PublishedPort is a port of a node that leads to a port of tasks.
type PublishedPort struct {
	Protocol  string // tcp, udp, sctp
	Published uint16
	Target    uint16
	// Addrs, unless nil, are the only addresses of a node on which it answers.
	Addrs []netip.Addr
	// Delayed makes new connections wait, like Service.DelayedPorts.
	Delayed bool
}

// Backend is a task with its gateway addresses. Only ready ones get new clients; flows to draining and lost ones go on.
type Backend struct {
	Endpoint
	// HostPorts answer on the task's own node only.
	HostPorts []PublishedPort
	// OwnTargets are the ports of its service that lead to another target in this task.
	OwnTargets []PublishedPort
	// RoutePorts are TCP ports that processes of all nodes may connect to, although they are not published. Containers may not.
	RoutePorts []uint16
	// NoBoundPorts keeps the task out of those ports of its service that have Addrs.
	NoBoundPorts bool
}

// Sandbox is a container's network namespace and its legs.
type Sandbox struct {
	ID   string // container id, also the name of the namespace's file in netns/ of Options.RunDir
	Legs []Leg
	// Gateway, when valid, adds the gateway leg (eth for published ports and egress) with this address of the node's block.
	Gateway4, Gateway6 netip.Addr
	// Metadata lets the gateway leg reach a cloud's metadata service.
	Metadata bool `json:",omitempty"`
	// RejectMetadata closes that service, except for DNS, on every leg, bridges included, until the sandbox is removed. It holds only for
	// processes that have neither CAP_NET_ADMIN nor CAP_NET_RAW.
	RejectMetadata bool `json:",omitempty"`
	// Bridge, when set, attaches to a single-host bridge network instead of or beside overlay legs.
	Bridges []BridgeLeg
	// DNS answers on 127.0.0.11:53 inside the namespace when true.
	DNS       bool
	SearchDNS []string
	// Upstreams are the container's own resolvers for foreign names; empty: the node's.
	Upstreams []netip.AddrPort
}

// Leg is an endpoint on an overlay network; the device is eth<N> in the order given.
type Leg struct {
	NetworkID string
	Addr4     netip.Prefix
	Addr6     netip.Prefix
}

// Applied reports the outcome of Set per network id, and "mesh".
type Applied map[string]error
