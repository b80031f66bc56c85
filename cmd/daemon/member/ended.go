package member

import (
	"context"

	"skein/manager/api"
	"skein/manager/auth/authz"
	"skein/runtime/errkind"
)

// tellTasksEnded tells another node that tasks of this one have ended.
func (n *clusterNode) tellTasksEnded(ctx context.Context, to *api.NodeEndpoint, tasks []string) error {
	conn, err := n.dialNode(to.NodeId, to.RpcAddr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = api.NewAgentClient(conn).TasksEnded(ctx, &api.EndedTasks{TaskIds: tasks})
	return err
}

// noteTasksEnded takes such a call.
func (n *clusterNode) noteTasksEnded(ctx context.Context, tasks []string) error {
	if !n.guard.HasTables() {
		return errkind.Unavailable("this node has no endpoint tables yet; try again")
	}
	caller, _ := authz.CallerFrom(ctx)
	n.guard.TasksEnded(context.WithoutCancel(ctx), caller.NodeID, tasks) // a caller that gives up must not leave the tables half applied
	return nil
}
