package member

import (
	"context"
	"errors"
	"time"

	"skein/agent/api/gateway"
	"skein/agent/cluster/transport"
	"skein/manager/api"
	"skein/manager/auth/users"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// ForGateway is gateway.Config.Cluster.
func (c *Cluster) ForGateway() *gateway.Cluster {
	n := c.current()
	if n == nil {
		return nil
	}
	view := &gateway.Cluster{NodeID: n.id.NodeID(), Role: n.roleOf, DialManager: n.dialLeaderAPI, DialNode: n.dialNodeAPI}
	if n.manages() {
		view.Role = n.storedRole
		local := n.manager.Local()
		view.Manager = &gateway.Manager{Control: n.control, Users: api.NewUsersClient(local), Features: api.NewFeaturesClient(local), Index: users.Index{Store: n.manager.Store()}, NodeAddr: n.nodeAddr}
	}
	return view
}

// storedRole is a manager's knowledge of roles. A removed node has none, though its certificate is good.
func (n *clusterNode) storedRole(_ context.Context, id api.NodeIdentity) (role string, err error) {
	n.manager.Store().View(func(tx store.ReadTx) { role = tx.Node(id.NodeID).GetRole() })
	if role == "" {
		return "", errkind.Denied("node %s is not part of the cluster", id.NodeID)
	}
	return role, nil
}

// leaderDial bounds how long a worker's answer waits for a leader that has just gone.
const leaderDial = 5 * time.Second

func (n *clusterNode) dialLeaderAPI(ctx context.Context) (gateway.Conn, error) {
	st := n.agent.Status()
	if !st.KnowsLeader() {
		return nil, errors.New("this node has no session with one")
	}
	ctx, cancel := context.WithTimeout(ctx, leaderDial)
	defer cancel()
	conn, err := transport.Dial(ctx, n.reach(st.Leader), api.ALPNAPI, n.id.ClientTLS(api.RoleManager))
	if err != nil {
		return nil, err
	}
	return conn.(*transport.Conn), nil
}

func (n *clusterNode) dialNodeAPI(ctx context.Context, id, addr string) (gateway.Conn, error) {
	conn, err := n.dialStream(ctx, id, addr, api.ALPNAPI)
	if err != nil {
		return nil, err
	}
	return conn.(*transport.Conn), nil
}
