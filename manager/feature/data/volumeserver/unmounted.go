package volumeserver

import (
	"cmp"
	"context"
	"fmt"
	"path"

	"github.com/containerd/errdefs"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// A node does not use a path whose disk or share is not mounted. With adopt and reset, a person says that it shall.

// isUnmounted reports whether a node has refused to look for a volume for that reason.
func isUnmounted(name string, err error) bool {
	return path.IsAbs(name) && errdefs.IsFailedPrecondition(err)
}

// adoptMountPoint has a node report the empty directory, so that it can be adopted. Tasks may start on it from then on, so the request is
// checked first.
func (s *Server) adoptMountPoint(ctx context.Context, r volume.Request, node *store.Node) (err error) {
	undecodable := s.view(func(_ store.ReadTx, c *volumes.Catalog) { _, err = c.Target(r, false) })
	if err := cmp.Or(undecodable, err); err != nil {
		return err
	}
	return s.acceptRoot(ctx, r.Name, node.Id)
}

// acceptRoot tells a node not to wait for the file system that a path was on.
func (s *Server) acceptRoot(ctx context.Context, name, nodeID string) error {
	var node *store.Node
	s.env.Store.View(func(tx store.ReadTx) { node = tx.Node(nodeID) })
	if !path.IsAbs(name) || node == nil {
		return nil
	}
	if err := s.refresh(ctx, node, &volumepb.RefreshRequest{Name: name, OnRoot: true}); err != nil {
		return fmt.Errorf("use %s without its file system: %w", name, err)
	}
	return nil
}
