package manager

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"skein/manager/api"
	"skein/manager/consensus"
	"skein/manager/store"
)

// CheckLog tells another manager how well this one can write. It is not forwarded to the leader.
func (s *membership) CheckLog(ctx context.Context, _ *api.Empty) (*api.LogHealth, error) {
	node, err := s.m.node()
	if err != nil {
		return nil, err
	}
	return &api.LogHealth{State: node.LogHealth(ctx)}, nil
}

// askLogHealth is consensus.Config.AskLogHealth.
func (m *Manager) askLogHealth(ctx context.Context, other consensus.Peer) api.LogHealth_State {
	conn, err := m.cfg.DialManager(other.Addr)
	if err != nil {
		return api.LogHealth_UNWRITABLE
	}
	defer conn.Close()
	reply, err := api.NewMembershipClient(conn).CheckLog(ctx, &api.Empty{})
	if status.Code(err) == codes.Unimplemented && m.runsOlderVersion(other.ID) {
		// It runs, and cannot say more. Should it be full too, it hands the leadership back at most twice a minute.
		return api.LogHealth_SOUND
	}
	return reply.GetState()
}

// runsOlderVersion tells a manager that lacks CheckLog from a node that offers no manager's service at all, as after its log has failed.
func (m *Manager) runsOlderVersion(nodeID string) (older bool) {
	m.store.View(func(tx store.ReadTx) { older = tx.Node(nodeID).GetFeatureLevel() < api.LevelConditions })
	return older
}

// TakesRequests reports whether this manager knows a leader, and has a disk that neither hangs nor has failed. With a disk that is only
// full it still reads and forwards.
func (m *Manager) TakesRequests() bool {
	node, err := m.node()
	return err == nil && !node.DiskBroken() && m.LeaderAddr() != ""
}
