package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	nodeimages "skein/agent/images"
	registryserver "skein/agent/images/registry"
	"skein/manager/api"
	"skein/runtime/image"
	"skein/runtime/image/registry"
	"skein/runtime/image/registry/nodestore"
)

// defaultRegistryPort is beside the cluster's, and not 5000, where many run a registry in a container.
const defaultRegistryPort = 2378

// nodeRegistry is this node's registry (dockerapi.NodeRegistry): its content is in the node's image store.
type nodeRegistry struct {
	images  image.Store
	backend *nodeimages.Backend // set before the first cluster
	content *registry.Registry
	store   *nodestore.Store
	tokens  *registryserver.Tokens
	server  *registryserver.Server
	member  *membership
	cluster *imageCluster // the managers' word on names
	host    string        // what the names of its images begin with

	noCopies bool // of other nodes' images
	log      *slog.Logger

	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup // of images that are being taken over
}

func openRegistry(cfg Config, images image.Store, log *slog.Logger) (*nodeRegistry, error) {
	parts, err := image.PartsOf(images)
	if err != nil {
		return nil, err
	}
	r := &nodeRegistry{images: images, log: log, noCopies: cfg.NoCopies}
	tokens := filepath.Join(cfg.StateDir, "registry", "tokens.json")
	if r.tokens, err = registryserver.OpenTokens(tokens); err != nil { // never those of before: some may have been taken back
		log.Error("the registry's own tokens are lost: make new ones", "reason", err, "kept", tokens+".damaged")
		if rerr := os.Rename(tokens, tokens+".damaged"); rerr != nil {
			return nil, errors.Join(err, rerr)
		}
		if r.tokens, err = registryserver.OpenTokens(tokens); err != nil {
			return nil, err
		}
	}
	if r.store, err = nodestore.Open(parts, log); err != nil {
		return nil, err
	}
	r.host = "localhost:" + strconv.Itoa(cfg.RegistryPort)
	handler, err := registry.New(registry.Config{Storage: r.store, Changed: r.changed, Newest: r.newest})
	if err != nil {
		r.store.Close()
		return nil, err
	}
	r.content = handler
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.server = registryserver.Listen(registryserver.Config{Handler: handler, Port: cfg.RegistryPort, Tokens: r.tokens, AsOwner: registry.AsOwner, Logger: log})
	return r, nil
}

// join connects the registry with the node's place in a cluster.
func (r *nodeRegistry) join(m *membership) {
	r.member, m.registry = m, r
	r.cluster = &imageCluster{member: m}
}

func (r *nodeRegistry) close() {
	r.cancel()
	r.wg.Wait()
	r.store.Close()
}

// managers lists the managers' registries for a worker, which may not ask the managers themselves what names mean.
func (r *nodeRegistry) managers() (out []string) {
	n := r.member.current()
	if n == nil || n.manager != nil {
		return nil
	}
	_, port, _ := strings.Cut(r.host, ":")
	for _, m := range n.managers() {
		if host, _, err := net.SplitHostPort(m); err == nil {
			out = append(out, net.JoinHostPort(host, port))
		}
	}
	return out
}

// transport is how to send a request to a registry of our own; nil for others, and before there is one.
func (r *nodeRegistry) transport(q *http.Request) http.RoundTripper {
	if r == nil {
		return nil
	}
	return r.server.Transport(q)
}

// Problem implements dockerapi.NodeRegistry.
func (r *nodeRegistry) Problem() error { return r.server.Problem() }

// Prune implements dockerapi.NodeRegistry.
func (r *nodeRegistry) Prune(ctx context.Context, age time.Duration) ([]string, error) {
	gone, err := r.content.Prune(ctx, time.Now().Add(-age))
	out := make([]string, 0, len(gone))
	for _, n := range gone {
		out = append(out, n.Repository+"@"+n.Target.Digest.String())
	}
	return out, err
}

// Tokens implements dockerapi.NodeRegistry.
func (r *nodeRegistry) Tokens() []registryserver.Token { return r.tokens.List() }

// CreateToken implements dockerapi.NodeRegistry.
func (r *nodeRegistry) CreateToken(ctx context.Context, description string, readOnly bool, ttl time.Duration) (registryserver.Token, error) {
	t, err := registryserver.NewToken(description, readOnly, ttl)
	if err != nil {
		return t, err
	}
	if r.member.current() == nil {
		return t, r.tokens.Add(t)
	}
	ctl, err := r.member.Control(ctx)
	if err != nil {
		return t, err
	}
	if _, err := ctl.AddRegistryToken(ctx, t.ForCluster()); err != nil {
		return t, err
	}
	return t, r.readTokens(ctx, ctl)
}

// RemoveToken implements dockerapi.NodeRegistry.
func (r *nodeRegistry) RemoveToken(ctx context.Context, ref string) error {
	err := r.tokens.Remove(ref)
	if !errdefs.IsNotFound(err) || r.member.current() == nil {
		return err
	}
	ctl, err := r.member.Control(ctx)
	if err != nil {
		return err
	}
	if _, err := ctl.RemoveRegistryToken(ctx, &api.GetRequest{Ref: ref}); err != nil {
		return err
	}
	return r.readTokens(ctx, ctl)
}

// readTokens has this node know at once what the others hear in a moment.
func (r *nodeRegistry) readTokens(ctx context.Context, ctl api.ControlClient) error {
	list, err := ctl.ListRegistryTokens(ctx, &api.Empty{})
	if err == nil {
		r.tokens.SetCluster(list.Tokens)
	}
	return err
}

// serveRegistry opens the registry to other machines for as long as this node's part in the cluster lasts.
func (n *clusterNode) serveRegistry(ctx context.Context) error {
	defer n.registry.tokens.SetCluster(nil)
	ap, err := netip.ParseAddrPort(n.settings.RPCAddr)
	if err != nil {
		return err
	}
	defer n.registry.server.Join(registryserver.Cluster{
		Address: ap.Addr(), Server: n.id.ServerTLS(), Client: n.id.ClientTLS(""),
		IsManager: func(ctx context.Context, id api.NodeIdentity) bool {
			role, err := n.roleOf(ctx, id)
			return err == nil && role == api.RoleManager
		},
	})()
	select {
	case <-n.session:
		// The certificate of a cluster's first node was made before the managers knew its address, others by an older version of Skein.
		if !n.id.Names(ap.Addr().Unmap()) {
			n.id.RenewSoon()
		}
		<-ctx.Done()
	case <-ctx.Done():
	}
	return nil
}
