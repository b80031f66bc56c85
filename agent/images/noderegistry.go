package images

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	registryserver "skein/agent/images/registry"
	"skein/manager/api"
	"skein/runtime/image"
	"skein/runtime/image/registry"
	"skein/runtime/image/registry/nodestore"
)

// Membership is what the node's registry needs of the node's place in a cluster.
type Membership interface {
	Cluster
	// Address is where other nodes reach this one. It is not valid unless the node takes part in a cluster.
	Address() netip.Addr
	// ManagersOfWorker lists the addresses of the managers on a worker, and none elsewhere.
	ManagersOfWorker() []string
	Control(context.Context) (api.ControlClient, error)
}

// RegistryConfig is that of a Registry. All members are required.
type RegistryConfig struct {
	Dir     string // for its tokens
	Port    int    // 0: no client reaches it
	Store   image.Store
	Cluster Membership
	// MoveName is share.Share.MoveName.
	MoveName func(ctx context.Context, name string, target ocispec.Descriptor, how string) error
	Logger   *slog.Logger
}

// Registry is this node's registry (skeinapi.NodeRegistry): its content is in the node's image store.
type Registry struct {
	*registryserver.Server
	cfg     RegistryConfig
	content *registry.Registry
	store   *nodestore.Store
	tokens  *registryserver.Tokens

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup // of images that are being taken over
}

// OpenRegistry opens the registry's port on loopback; nothing is answered before Run.
func OpenRegistry(cfg RegistryConfig) (*Registry, error) {
	parts, err := image.PartsOf(cfg.Store)
	if err != nil {
		return nil, err
	}
	r := &Registry{cfg: cfg}
	tokens := filepath.Join(cfg.Dir, "tokens.json")
	if r.tokens, err = registryserver.OpenTokens(tokens); err != nil { // never those of before: some may have been taken back
		cfg.Logger.Error("the registry's own tokens are lost: make new ones", "reason", err, "kept", tokens+".damaged")
		if rerr := os.Rename(tokens, tokens+".damaged"); rerr != nil {
			return nil, errors.Join(err, rerr)
		}
		if r.tokens, err = registryserver.OpenTokens(tokens); err != nil {
			return nil, err
		}
	}
	if r.store, err = nodestore.Open(parts, cfg.Logger); err != nil {
		return nil, err
	}
	handler, err := registry.New(registry.Config{Storage: r.store, Changed: r.changed, Newest: r.newest})
	if err != nil {
		r.store.Close()
		return nil, err
	}
	r.content = handler
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.Server = registryserver.Listen(registryserver.Config{
		Handler: handler, Port: cfg.Port, Tokens: r.tokens, AsOwner: registry.AsOwner, Logger: cfg.Logger,
	})
	return r, nil
}

// Close waits for the images that are being taken over.
func (r *Registry) Close() {
	r.cancel()
	r.wg.Wait()
	r.store.Close()
}

// Host is what the names of the registry's images begin with.
func (r *Registry) Host() string { return r.at("localhost") }

// at is the registry of the node with that address.
func (r *Registry) at(host string) string { return net.JoinHostPort(host, strconv.Itoa(r.cfg.Port)) }

// Managers lists the managers' registries for a worker, which may not ask the managers themselves what names mean.
func (r *Registry) Managers() (out []string) {
	for _, m := range r.cfg.Cluster.ManagersOfWorker() {
		if host, _, err := net.SplitHostPort(m); err == nil {
			out = append(out, r.at(host))
		}
	}
	return out
}

// ServeCluster opens the registry to other machines, and to the cluster's tokens, until ctx ends.
func (r *Registry) ServeCluster(ctx context.Context, c registryserver.Cluster) error {
	defer r.SetClusterTokens(nil)
	leave := r.Join(c)
	defer leave()
	<-ctx.Done()
	return nil
}

// SetClusterTokens replaces the tokens that every node of the cluster takes.
func (r *Registry) SetClusterTokens(list []*api.RegistryToken) { r.tokens.SetCluster(list) }

// Prune implements skeinapi.NodeRegistry.
func (r *Registry) Prune(ctx context.Context, age time.Duration) ([]string, error) {
	gone, err := r.content.Prune(ctx, time.Now().Add(-age))
	out := make([]string, 0, len(gone))
	for _, n := range gone {
		out = append(out, n.Repository+"@"+n.Target.Digest.String())
	}
	return out, err
}

// Tokens implements skeinapi.NodeRegistry.
func (r *Registry) Tokens() []registryserver.Token { return r.tokens.List() }

// CreateToken implements skeinapi.NodeRegistry.
func (r *Registry) CreateToken(ctx context.Context, description string, readOnly bool, ttl time.Duration) (registryserver.Token, error) {
	t, err := registryserver.NewToken(description, readOnly, ttl)
	if err != nil {
		return t, err
	}
	if !r.cfg.Cluster.Address().IsValid() {
		return t, r.tokens.Add(t)
	}
	ctl, err := r.cfg.Cluster.Control(ctx)
	if err != nil {
		return t, err
	}
	if _, err := ctl.AddRegistryToken(ctx, t.ForCluster()); err != nil {
		return t, err
	}
	return t, r.readTokens(ctx, ctl)
}

// RemoveToken implements skeinapi.NodeRegistry.
func (r *Registry) RemoveToken(ctx context.Context, ref string) error {
	err := r.tokens.Remove(ref)
	if !errdefs.IsNotFound(err) || !r.cfg.Cluster.Address().IsValid() {
		return err
	}
	ctl, err := r.cfg.Cluster.Control(ctx)
	if err != nil {
		return err
	}
	if _, err := ctl.RemoveRegistryToken(ctx, &api.GetRequest{Ref: ref}); err != nil {
		return err
	}
	return r.readTokens(ctx, ctl)
}

// readTokens has this node know at once what the others hear in a moment.
func (r *Registry) readTokens(ctx context.Context, ctl api.ControlClient) error {
	list, err := ctl.ListRegistryTokens(ctx, &api.Empty{})
	if err == nil {
		r.tokens.SetCluster(list.Tokens)
	}
	return err
}
