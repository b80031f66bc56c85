package member

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"skein/agent/cluster/identity"
	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// imagesConn is a worker's connection to a manager's images service.
type imagesConn struct {
	sync.Mutex
	conn *grpc.ClientConn
	node *clusterNode // that conn is of
	addr string       // of the manager that conn leads to
}

// Images is a client of the managers' images service: on a manager in this process, on a worker that of its session.
func (c *Cluster) Images(context.Context) (string, api.ImagesClient, error) {
	n := c.current()
	if n == nil && identity.Exists(c.dir) {
		return "", nil, errkind.Unavailable("this node is locked, or cannot take part in its cluster")
	}
	if n == nil {
		return "", nil, errkind.Unavailable("%w", api.ErrNoCluster)
	}
	if n.manager != nil {
		return n.id.NodeID(), n.manager.Images(), nil
	}
	addr := n.agent.Status().Leader
	if known := n.managers(); addr == "" && len(known) > 0 {
		addr = known[0]
	}
	if addr == "" {
		return "", nil, errkind.Unavailable("no manager of the cluster is known")
	}
	c.images.Lock()
	defer c.images.Unlock()
	// A failed connection would refuse the call until its next attempt, and a pull takes that for "no node has the image".
	if c.images.node != n || c.images.addr != addr || c.images.conn.GetState() == connectivity.TransientFailure {
		conn, err := n.dialManager(addr)
		if err != nil {
			return "", nil, err
		}
		if c.images.conn != nil {
			c.images.conn.Close()
		}
		c.images.node, c.images.addr, c.images.conn = n, addr, conn
	}
	return n.id.NodeID(), workersImages{api.NewImagesClient(c.images.conn)}, nil
}

// workersImages does not ask for what managers refuse a worker at each pull, and log.
type workersImages struct{ api.ImagesClient }

func (workersImages) GetImageName(context.Context, *api.ImageNameRequest, ...grpc.CallOption) (*api.ImageNameReply, error) {
	return nil, errkind.Denied("only managers may resolve the cluster's image names")
}

// FindBaseImage finds none: a worker builds on what it has itself, or a registry.
func (workersImages) FindBaseImage(context.Context, *api.ImageNameRequest, ...grpc.CallOption) (*api.ImageNameReply, error) {
	return &api.ImageNameReply{}, nil
}

// Dial opens a connection for images to another node's port.
func (c *Cluster) Dial(ctx context.Context, nodeID, addr string) (net.Conn, error) {
	n := c.current()
	if n == nil {
		return nil, errNotPart
	}
	return n.dialStream(ctx, nodeID, addr, api.ALPNImages)
}

// ManagersOfWorker lists the addresses of the managers on a worker, and none elsewhere.
func (c *Cluster) ManagersOfWorker() []string {
	n := c.current()
	if n == nil || n.manager != nil {
		return nil
	}
	return n.managers()
}

// followImageNames is Links.ImageNames.
func (n *clusterNode) followImageNames(ctx context.Context, f func(string, []string, []*api.ImageNameRecord) time.Duration) {
	select {
	case <-n.manager.Ready():
	case <-ctx.Done():
		return
	}
	w := n.manager.Store().Watch(store.KindImageName)
	defer w.Close()
	for ctx.Err() == nil {
		var managers []string
		var names []*api.ImageNameRecord
		n.manager.Store().View(func(tx store.ReadTx) {
			for _, m := range tx.Nodes() {
				if m.Role == api.RoleManager {
					managers = append(managers, m.Id)
				}
			}
			names = tx.ImageNames()
		})
		again := f(n.id.NodeID(), managers, names)
		select {
		case <-w.C():
			w.Take()
		case <-time.After(again):
		case <-ctx.Done():
		}
	}
}
