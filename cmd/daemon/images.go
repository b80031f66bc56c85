package daemon

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc"

	"skein/agent"
	"skein/agent/identity"
	"skein/agent/images/share"
	"skein/agent/images/trust"
	"skein/agent/transport"
	"skein/manager/api"
	"skein/runtime/errkind"
	"skein/runtime/image"
)

// imageCluster is how the node shares images with others (share.Cluster).
type imageCluster struct {
	member *membership

	mu   sync.Mutex
	node *clusterNode // that conn is of
	addr string       // of the manager that conn leads to
	conn *grpc.ClientConn
}

// shareImages connects the store, its exchange with other nodes, and this node's place in a cluster.
func (m *membership) shareImages(s *share.Share, images image.Store) error {
	parts, err := image.PartsOf(images)
	if err != nil {
		return err
	}
	m.images, m.store = s, images
	s.Join(&imageCluster{member: m}, share.Content{
		Store: parts.Content, Context: parts.Context,
		Arriving: func(d digest.Digest) (*os.File, error) { return image.Arriving(images, d) },
	})
	return nil
}

// origin asks registries about images of services (share.Origin), with the cluster's credential where the user has none.
type origin struct {
	images share.Login
	store  image.Store
}

// Has returns nil if the image's registry has it.
func (o origin) Has(ctx context.Context, ref string, auth *registry.AuthConfig) error {
	_, err := o.images.Distribution(ctx, ref, auth)
	return err
}

// Signatures reads what signs an image from its registry.
func (o origin) Signatures(ctx context.Context, ref string, auth *registry.AuthConfig) ([]trust.Signature, error) {
	all, err := image.Attached(ctx, o.store, ref, storeAuth(auth), trust.TypePayload, trust.TypeBundle)
	if errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) {
		if ours, askErr := o.images.Credential(ctx, ref); askErr == nil && ours != nil {
			all, err = image.Attached(ctx, o.store, ref, storeAuth(ours), trust.TypePayload, trust.TypeBundle)
		}
	}
	var out []trust.Signature
	for _, a := range all {
		out = append(out, trust.Signature{Type: a.Layer.MediaType, Document: a.Data, Detached: a.Layer.Annotations[trust.AnnotationSignature]})
	}
	return out, err
}

func storeAuth(a *registry.AuthConfig) *image.Auth {
	if a == nil || *a == (registry.AuthConfig{}) {
		return nil
	}
	return &image.Auth{Username: a.Username, Password: a.Password, IdentityToken: a.IdentityToken, RegistryToken: a.RegistryToken}
}

// imagePuller is the node's agent service, which pulls images ahead, too.
type imagePuller struct {
	*agent.Server
	images image.Store
}

// PullImage fetches an image that tasks will need. It returns when the image is here.
func (p imagePuller) PullImage(ctx context.Context, r *api.PullImageRequest) (*api.Empty, error) {
	if img, err := p.images.Get(ctx, r.Image); err == nil {
		if _, missing := img.For(""); !missing {
			return &api.Empty{}, nil
		}
	}
	var auth registry.AuthConfig
	if len(r.RegistryAuth) > 0 {
		if err := json.Unmarshal(r.RegistryAuth, &auth); err != nil {
			return nil, api.ToGRPC(api.Errorf(errdefs.ErrInvalidArgument, "pull %s: the registry credentials cannot be read", r.Image)) // without them in the text
		}
	}
	_, err := p.images.Pull(ctx, r.Image, image.PullOptions{Auth: storeAuth(&auth)})
	return &api.Empty{}, api.ToGRPC(err)
}

// Images is a client of the managers' images service: on a manager in this process, on a worker that of its session.
func (c *imageCluster) Images(context.Context) (string, api.ImagesClient, error) {
	n := c.member.current()
	if n == nil && identity.Exists(c.member.identityDir()) {
		return "", nil, api.Errorf(errdefs.ErrUnavailable, "this node is locked, or cannot take part in its cluster")
	}
	if n == nil {
		return "", nil, errkind.New(errdefs.ErrUnavailable, "%w", api.ErrNoCluster)
	}
	if n.manager != nil {
		return n.id.NodeID(), n.manager.Images(), nil
	}
	addr := n.agent.Status().Leader
	if known := n.managers(); addr == "" && len(known) > 0 {
		addr = known[0]
	}
	if addr == "" {
		return "", nil, api.Errorf(errdefs.ErrUnavailable, "no manager of the cluster is known")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil || c.node != n || c.addr != addr {
		conn, err := n.dialManager(addr)
		if err != nil {
			return "", nil, err
		}
		if c.conn != nil {
			c.conn.Close()
		}
		c.node, c.addr, c.conn = n, addr, conn
	}
	return n.id.NodeID(), workersImages{api.NewImagesClient(c.conn)}, nil
}

// workersImages does not ask for what managers refuse a worker at each pull, and log.
type workersImages struct{ api.ImagesClient }

func (workersImages) GetImageName(context.Context, *api.ImageNameRequest, ...grpc.CallOption) (*api.ImageNameReply, error) {
	return nil, api.Errorf(errdefs.ErrPermissionDenied, "only managers may resolve the cluster's image names")
}

// FindBaseImage finds none: a worker builds on what it has itself, or a registry.
func (workersImages) FindBaseImage(context.Context, *api.ImageNameRequest, ...grpc.CallOption) (*api.ImageNameReply, error) {
	return &api.ImageNameReply{}, nil
}

// Dial opens a connection for images to another node's port.
func (c *imageCluster) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n := c.member.current()
	if n == nil {
		return nil, api.Errorf(errdefs.ErrUnavailable, "%s", textNotPart)
	}
	return transport.Dial(ctx, n.reach(addr), api.ALPNImages, n.id.ClientTLS(""))
}
