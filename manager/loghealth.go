package manager

import (
	"context"

	"skein/manager/api"
	"skein/manager/consensus"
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
	reply, _ := api.NewMembershipClient(conn).CheckLog(ctx, &api.Empty{}) // Without an answer, it counts as unwritable.
	return reply.GetState()
}

// TakesRequests reports whether this manager knows a leader, and has a disk that neither hangs nor has failed. With a disk that is only
// full it still reads and forwards.
func (m *Manager) TakesRequests() bool {
	node, err := m.node()
	return err == nil && !node.DiskBroken() && m.LeaderAddr() != ""
}
