package recall

import (
	"context"
	"slices"
	"sync"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/auth/authz"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// This file gives a cluster up for one that was recovered from it.

// accept sends all nodes of this cluster to its rival, the managers last: nodes take this word only from their own.
func (r *Recall) accept(ctx context.Context, req feature.Request) (recoverypb.Status, error) {
	s := r.Status()
	r.mu.Lock()
	c := r.claim()
	r.mu.Unlock()
	if c == nil {
		return recoverypb.Status{}, errkind.Conflict("no recovered cluster asks for the nodes of this one: accept on a manager of the cluster that is to give way")
	}

	var rival peer.Peer
	err := call(ctx, r.dialer(whoever), c.Manager, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := api.NewAgentClient(conn).Ping(ctx, &api.Empty{}, grpc.Peer(&rival))
		return err
	})
	if err != nil && !errdefs.IsPermissionDenied(err) { // it does not take this node for a manager
		return recoverypb.Status{}, errkind.Conflict("the manager of the recovered cluster does not answer at %s: %v. "+
			"Open its firewall to this cluster's machines, or run \"skein swarm leave --force\" on each one that it has removed", c.Manager, err)
	}

	// A forced manager is still a node of this cluster, perhaps at a new address. A restored one may have the address of a lost node.
	isRival := func(n *store.Node) bool { return authz.IsNode(rival, n.Id) || n.RpcAddr == c.Manager }

	r.cfg.Log.Warn("this cluster gives way to a recovered one", "manager", c.Manager, "by", req.Author.String())
	ctx = context.WithoutCancel(ctx) // half of the nodes are no cluster
	var mu sync.Mutex
	for _, role := range []string{api.RoleWorker, api.RoleManager} {
		forEach(r.nodes(func(n *store.Node) bool { return n.Role == role && !isRival(n) }), func(n *store.Node) {
			if err := r.sendToRival(ctx, c, n); err != nil {
				r.cfg.Log.Warn("tell a node that this cluster gives way", "peer", n.Id, "err", err)
				mu.Lock()
				defer mu.Unlock()
				s.Unreached = append(s.Unreached, n.Hostname)
			}
		})
	}
	slices.Sort(s.Unreached)
	return s, nil
}

// sendToRival returns nil if a node will follow the recovered cluster, or already does.
func (r *Recall) sendToRival(ctx context.Context, c *recoverypb.Claim, n *store.Node) error {
	return call(ctx, r.dialer(n.Id), n.RpcAddr, func(ctx context.Context, conn *grpc.ClientConn) error {
		node := recoverypb.NewNodeClient(conn)

		// A node that has changed sides takes no orders from this manager. If it is a manager itself, it would take seconds to refuse.
		answer, err := node.Announce(ctx, c)
		if err == nil && answer.State == recoverypb.Answer_FOLLOWS {
			return nil
		}

		_, err = node.GiveWay(ctx, c)
		return err
	})
}
