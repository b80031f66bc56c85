// Package share gets images from other nodes of the cluster, gives them to others, and tells the managers what people name.
//
// The image store asks Share for each blob before it asks a registry. Share asks the leader where the blob is, takes it from a node that has
// it or is getting it, or fetches it from the registry when the leader says that it is this node's turn. Every byte from a peer is verified
// against its digest by the content store before anything refers to it. A node gives an image only to those of which managers say that they
// may have it, and of an image only what belongs to it. Outside a cluster, and when no manager answers, the registry alone is asked. Who uses
// it: cmd/daemon wires it; whoever makes images calls SetName.
package share

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
)

// Cluster is how this node reaches managers and other nodes.
type Cluster interface {
	// Images is a client of the managers' images service and this node's id. It fails with a kind "unavailable" outside a cluster.
	Images(ctx context.Context) (nodeID string, client api.ImagesClient, err error)
	// Dial opens a connection for images to another node's port. It must trust nodes of this cluster only.
	Dial(ctx context.Context, nodeID, addr string) (net.Conn, error)
}

// Content is the node's content store.
type Content struct {
	Store content.Store
	// Context puts the store's namespace into a context.
	Context func(context.Context) context.Context
	// Arriving opens the file of a blob that is being fetched; it grows while the blob arrives.
	Arriving func(digest.Digest) (*os.File, error)
}

// Share is one node's part in the exchange. Its zero value is not ready; see New.
type Share struct {
	log     *slog.Logger
	client  *http.Client
	cluster Cluster

	mu       sync.Mutex
	content  Content
	arrivals map[digest.Digest]*arrival
	anew     bool // the managers want to hear all

	kick    chan struct{} // capacity 1: there is something to report
	named   chan struct{} // capacity 1: a name was set
	arrived chan struct{} // a blob begins to arrive
	uploads *uploads
	grants  *grants
	report  reporter
}

// sourceKey has the node of a request in its context. Connections are kept by the node's id, since nodes behind NAT may share an address.
type sourceKey struct{}

// New returns a Share that has no content yet.
func New(cluster Cluster, log *slog.Logger) *Share {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	s := &Share{log: log.With("component", "images of others"), arrivals: map[digest.Digest]*arrival{}, arrived: make(chan struct{}, 1), kick: make(chan struct{}, 1),
		cluster: cluster, named: make(chan struct{}, 1), uploads: &uploads{peers: map[string]int{}}, grants: &grants{until: map[grant]time.Time{}}}
	s.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			src := ctx.Value(sourceKey{}).(*api.ContentSource)
			return cluster.Dial(ctx, src.NodeId, src.Addr)
		},
		ResponseHeaderTimeout: headerTimeout,
		IdleConnTimeout:       idleTimeout,
		MaxIdleConnsPerHost:   4,
		DisableCompression:    true,
	}}
	return s
}

// SetContent names the content store, which is opened with the Share and so after it. It is called once, before the store is used.
func (s *Share) SetContent(content Content) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content = content
}

func (s *Share) store() Content {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.content
}

// Changed has the managers told soon of what came or went.
func (s *Share) Changed() {
	select {
	case s.kick <- struct{}{}:
	default: // it is about to be looked at anyway
	}
}

// NameSet receives after an image of this node has got a name in the cluster. It is for one reader.
func (s *Share) NameSet() <-chan struct{} { return s.named }
