// Package clusternet gives standalone containers endpoints on the cluster's networks.
//
// The managers assign the addresses. A container's request follows from its record, and is sent before it starts and whenever it
// changes. A background sync repeats requests that were lost. The package changes neither records nor the kernel.
package clusternet

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/moby/moby/api/types/network"

	"skein/agent"
	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/manager/api"
)

// Config is what New needs. All members are required.
type Config struct {
	Containers *containers.Table
	Local      *localnet.Networks
	Logger     *slog.Logger
}

// Attachments tracks what this node has requested from the managers. Methods are safe for concurrent use.
type Attachments struct {
	cfg     Config
	cluster Cluster       // nil: none
	wake    chan struct{} // capacity 1
	// order is held by the sync and shared by starts, so that the sync never overwrites a newer request.
	order sync.RWMutex

	mu      sync.Mutex
	pending map[string]*api.AttachmentWish // requests that are not in a record yet, by container id
	sent    map[string]*api.AttachmentWish // requests that the managers accepted last
	full    bool                           // the managers' state is unknown: send the full list
	tables  agent.Tables                   // newest
}

// New returns the Attachments of one engine.
func New(cfg Config) *Attachments {
	return &Attachments{cfg: cfg, wake: make(chan struct{}, 1), pending: map[string]*api.AttachmentWish{}, sent: map[string]*api.AttachmentWish{}, full: true}
}

const (
	addressWait    = 20 * time.Second // for addresses: an election is over by then
	tableWait      = 15 * time.Second // for the tables that have them
	attachEvery    = time.Minute      // the full list is sent again
	attachRetryMin = 500 * time.Millisecond
	attachRetryMax = 30 * time.Second

	// IDLength is the length of the id of a cluster network.
	IDLength = 25
)

// Cluster is what this package needs of the cluster that this node is part of. Without one, its methods return unavailable errors.
type Cluster interface {
	// NodeNetwork is the network of the cluster that a name, id or unique id prefix means.
	NodeNetwork(ctx context.Context, ref string) (network.Inspect, error)
	// Attach sets and removes what containers of this node hold of the networks. Repeating it changes nothing.
	Attach(ctx context.Context, r *api.AttachRequest) (*api.AttachReply, error)
	// AwaitNetworks returns when this node's tables have the container as an endpoint of the networks.
	AwaitNetworks(ctx context.Context, container string, networks []string, gateway bool) error
	// Member reports whether this node is part of a cluster.
	Member() bool
}

// SetCluster sets where addresses are requested. Call it before Run.
func (a *Attachments) SetCluster(c Cluster) { a.cluster = c }
