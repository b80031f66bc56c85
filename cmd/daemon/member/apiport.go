package member

import (
	"context"

	"skein/manager/api/setting"
	"skein/manager/store"
)

// APIPort returns the cluster's setting api.port on a manager, and 0 on any other node.
func (c *Cluster) APIPort() (port uint16) {
	if n, err := c.managerNode(); err == nil {
		// A store that cannot be read leaves the port closed.
		_ = n.manager.Store().View(func(tx store.ReadTx) { port = uint16(setting.APIPort.Get(store.ClusterLabels(tx))) })
	}
	return port
}

// AwaitOtherAPIPort returns when APIPort is not this one any more, or ctx is done.
func (c *Cluster) AwaitOtherAPIPort(ctx context.Context, port uint16) {
	for ctx.Err() == nil && c.APIPort() == port {
		c.awaitClusterChange(ctx, port)
	}
}

// awaitClusterChange waits for a change of the node's role or of the cluster's record, unless the port has changed already.
func (c *Cluster) awaitClusterChange(ctx context.Context, port uint16) {
	c.mu.RLock()
	stateChanged := c.stateChanged
	c.mu.RUnlock()
	var recordChanged <-chan struct{}
	if n, err := c.managerNode(); err == nil {
		watcher := n.manager.Store().Watch(store.KindCluster)
		defer watcher.Close()
		recordChanged = watcher.C()
	}
	if c.APIPort() != port {
		return
	}
	select {
	case <-stateChanged:
	case <-recordChanged:
	case <-ctx.Done():
	}
}
