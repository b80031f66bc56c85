// Package images is what the managers know of images beyond one node: what a name means in the whole cluster, which node has which content,
// who may have an image, and how long the cluster's own images are kept.
//
// Names are objects of the store. Who has what is in the leader's memory alone: nodes report it anew to each leader. Per blob the leader tells
// one node at a time to fetch it from the registry, the others to take it from that one while it arrives. A node that is no manager gets an
// image only if it has a task that needs it, or was asked to pull or keep it. It moves no bytes, and leaves registries to its node. Who uses it: package
// manager registers it; agent/images/share is the other side.
package images

import (
	"context"
	"encoding/hex"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	writeTimeout = 20 * time.Second
	permitFor    = time.Hour
	maxPermits   = 100_000
)

// Config of a Server. Store, Linearize and StackVersions are required.
type Config struct {
	Store *store.Store
	// Linearize returns when reads of the store see everything that was acknowledged before the call.
	Linearize func(context.Context) error
	// StackVersions comes from the deploys, which import this package.
	StackVersions StackVersions
	// AskRegistry is the node's. Without it, a rollback is refused only for its bound folders.
	AskRegistry AskRegistry

	Now    func() time.Time
	Logger *slog.Logger
}

// Server implements api.ImagesServer.
type Server struct {
	api.UnimplementedImagesServer
	cfg Config
	log *slog.Logger

	mu      sync.Mutex
	term    uint64
	index   *index
	permits map[permit]time.Time // until when
	keeper  *keeper
}

// permit lets a node have an image without a task that needs it.
type permit struct{ node, image string }

// New returns the service.
func New(cfg Config) *Server {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return &Server{cfg: cfg, log: cfg.Logger.With("component", "images"), index: newIndex(cfg.Now()), permits: map[permit]time.Time{},
		keeper: newKeeper(cfg.Now())}
}

// Lead begins a term: what nodes reported to earlier leaders is unknown here.
func (s *Server) Lead(term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term, s.index, s.permits = term, newIndex(s.cfg.Now()), map[permit]time.Time{}
	s.keeper = newKeeper(s.cfg.Now())
}

// ReportContent takes a node's word on its own content.
func (s *Server) ReportContent(_ context.Context, r *api.ContentReport) (*api.ContentReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, now := s.index, s.cfg.Now()
	if !r.Full && (r.Term != s.term || x.nodes[r.NodeId] == nil) {
		return &api.ContentReply{Term: s.term, Again: true}, nil
	}
	n := x.node(r.NodeId)
	if r.Full {
		for b := range n.has {
			x.drop(n, b)
		}
	}
	for _, d := range r.Gone {
		if b := x.blobs[pad(d)]; b != nil {
			x.drop(n, b)
		}
	}
	for _, d := range r.Have {
		x.add(n, pad(d))
	}
	for _, a := range r.Arriving {
		x.arriving(n, pad(a.Digest), a.Offset, now)
	}
	return &api.ContentReply{Term: s.term}, nil
}

// pad makes a digest of what a node says is one.
func pad(d []byte) (k key) {
	copy(k[:], d)
	return k
}

// FindContent tells a node where to get a blob of an image that it may have.
func (s *Server) FindContent(ctx context.Context, r *api.FindContentRequest) (*api.FindContentReply, error) {
	if err := s.mayHave(ctx, r.NodeId, r.Image); err != nil {
		return nil, err
	}
	d := digest.Digest(r.Digest)
	if d.Validate() != nil || d.Algorithm() != digest.SHA256 {
		return &api.FindContentReply{Upstream: !r.UpstreamFailed}, nil // rare, and not shared
	}
	addrs, sites, known := map[string]string{}, map[string]string{}, map[string]bool{}
	s.cfg.Store.View(func(tx store.ReadTx) {
		for _, n := range tx.Nodes() {
			known[n.Id], sites[n.Id] = true, n.Labels[site.Label]
			if n.GetStatus().GetState() == "ready" {
				addrs[n.Id] = n.RpcAddr
			}
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.index.nodes {
		if !known[id] {
			s.index.forget(id)
		}
	}
	a := s.index.find(question{
		node: r.NodeId, blob: keyOf(d), failed: r.Failed, barred: r.UpstreamFailed, sites: sites,
		ready: func(id string) bool { return addrs[id] != "" },
		late: func() bool {
			for id := range addrs {
				if s.index.nodes[id] == nil {
					return true
				}
			}
			return false
		},
	}, s.cfg.Now())
	out := &api.FindContentReply{Upstream: a.upstream, WaitNanos: int64(a.wait)}
	for _, src := range a.sources {
		out.Sources = append(out.Sources, &api.ContentSource{NodeId: src.node, Addr: addrs[src.node], Arriving: src.arriving})
	}
	return out, nil
}

func keyOf(d digest.Digest) (k key) {
	_, _ = hex.Decode(k[:], []byte(d.Encoded())) // it was validated
	return k
}

// MayHaveImage answers the node that is to send an image.
func (s *Server) MayHaveImage(ctx context.Context, r *api.MayHaveImageRequest) (*api.Empty, error) {
	if err := s.mayHave(ctx, r.NodeId, r.Image); err != nil {
		return nil, err
	}
	return &api.Empty{}, nil
}

// mayHave refuses a node that is no manager, has no task that needs the image, and was not asked to pull it.
func (s *Server) mayHave(ctx context.Context, node, image string) error {
	may := false
	look := func(tx store.ReadTx) {
		n := tx.Node(node)
		if n == nil || n.Role == api.RoleManager {
			may = n != nil
			return
		}
		tx.EachTaskOfNode(node, func(t store.TaskRef) bool {
			if svc := tx.Service(t.ServiceID()); svc != nil && t.Live() {
				may = slices.ContainsFunc(api.ImagesOf(svc.Revs[t.Revision()]), func(name string) bool { return strings.HasSuffix(name, "@"+image) })
			}
			return !may
		})
	}
	if s.cfg.Store.View(look); may {
		return nil
	}
	s.mu.Lock()
	may = s.cfg.Now().Before(s.permits[permit{node, image}])
	s.mu.Unlock()
	if may {
		return nil
	}
	return errkind.Denied("node %s may not have image %s from other nodes: it has no task that needs it; run a service there, or fetch it ahead on a manager with \"skein image pull --nodes\"", node, image)
}

// PermitImage lets nodes have an image that they are about to be asked to pull.
func (s *Server) PermitImage(_ context.Context, r *api.PermitImageRequest) (*api.Empty, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.cfg.Now()
	if len(s.permits)+len(r.NodeIds) > maxPermits {
		maps.DeleteFunc(s.permits, func(_ permit, until time.Time) bool { return now.After(until) })
		if len(s.permits)+len(r.NodeIds) > maxPermits {
			return nil, errkind.Exhausted("more than %d nodes and images were to be pulled ahead within %s: try again later", maxPermits, permitFor)
		}
	}
	for _, n := range r.NodeIds {
		s.permits[permit{n, r.Image}] = now.Add(permitFor)
	}
	return &api.Empty{}, nil
}

// holders lists the nodes that have a blob.
func (s *Server) holders(d digest.Digest) []string {
	if d.Validate() != nil || d.Algorithm() != digest.SHA256 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	if b := s.index.blobs[keyOf(d)]; b != nil {
		for _, n := range b.holders {
			out = append(out, n.id)
		}
	}
	slices.Sort(out)
	return out
}

// write proposes what f adds, on a view that has everything acknowledged so far.
func (s *Server) write(ctx context.Context, f func(store.WriteTx) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := s.cfg.Linearize(ctx); err != nil {
		return api.NotDone(err)
	}
	_, err := s.cfg.Store.Update(ctx, f)
	return err
}

// read runs f on a view that has everything acknowledged so far.
func (s *Server) read(ctx context.Context, f func(store.ReadTx)) error {
	if err := s.cfg.Linearize(ctx); err != nil {
		return err
	}
	return s.cfg.Store.View(f)
}
