package member

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
)

// clusterAnswer bounds the wait of a node that is no manager for one.
const clusterAnswer = 90 * time.Second

// SwarmNetCheck has the nodes of the cluster compare their kernels with the record, or without a cluster this node alone. When no manager answers,
// this node is compared all the same.
func (m *Member) SwarmNetCheck(ctx context.Context, r *api.NetCheckRequest) ([]*api.NetCheckNode, error) {
	n := m.current()
	if n == nil {
		own, err := m.ownNetCheck(ctx, "", r)
		return []*api.NetCheckNode{own}, err
	}
	var reply *api.NetCheckReply
	asked := n.askManagers(ctx, func(ctx context.Context, ctl api.ControlClient, o ...grpc.CallOption) (err error) {
		reply, err = ctl.NetCheck(ctx, r, o...)
		return err
	})
	if asked == nil {
		return reply.Nodes, nil
	}
	if ctx.Err() != nil || len(r.Nodes) > 0 || r.Paths {
		return nil, asked
	}
	own, err := m.ownNetCheck(ctx, n.id.NodeID(), r)
	others := &api.NetCheckNode{Hostname: "(other nodes)", Err: fmt.Sprintf("not compared: %v", api.FromGRPC(asked))}
	return []*api.NetCheckNode{own, others}, err
}

func (m *Member) ownNetCheck(ctx context.Context, id string, r *api.NetCheckRequest) (*api.NetCheckNode, error) {
	own, err := m.node.Network.CheckNetworks(ctx, r)
	own.NodeId, own.Hostname = id, m.cfg.Hostname
	return own, err
}

// SwarmNetStatus asks the managers how far the nodes are with their tables.
func (c *Cluster) SwarmNetStatus(ctx context.Context) (*api.NetStatusReply, error) {
	n := c.current()
	if n == nil {
		_, err := c.managerNode()
		return nil, err
	}
	var reply *api.NetStatusReply
	err := n.askManagers(ctx, func(ctx context.Context, ctl api.ControlClient, o ...grpc.CallOption) (err error) {
		reply, err = ctl.NetStatus(ctx, &api.ListRequest{}, o...)
		return err
	})
	return reply, err
}

// SwarmRelayedPaths tells what this node's own tunnel knows of its paths to the managers.
func (m *Member) SwarmRelayedPaths(ctx context.Context) ([]endpoint.NetPath, error) {
	n := m.current()
	if n == nil {
		_, err := m.managerNode()
		return nil, err
	}

	relayed, err := n.underlay.RelayedManagers(ctx)
	var paths []endpoint.NetPath
	for _, path := range relayed {
		paths = append(paths, endpoint.NetPath{From: m.cfg.Hostname, To: path.Manager, Relay: path.Relay, Encrypted: true})
	}
	return paths, err
}

// askManagers calls the cluster's control service, of a node that is no manager over a connection of its own.
func (n *clusterNode) askManagers(ctx context.Context, call func(context.Context, api.ControlClient, ...grpc.CallOption) error) error {
	if n.manages() {
		return call(ctx, n.control)
	}
	ctx, cancel := context.WithTimeout(ctx, clusterAnswer)
	defer cancel()
	conn, err := n.dialAnyManager(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return api.FromGRPC(call(ctx, api.NewControlClient(conn), grpc.MaxCallRecvMsgSize(maxClusterReply)))
}

// maxClusterReply bounds what a manager may answer to a node; a large cluster needs it.
const maxClusterReply = 64 << 20
