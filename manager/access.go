package manager

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// standing is what the store knows of a node.
type standing struct {
	role    string // empty: no record of it
	removed bool   // on the list of removed nodes
	former  bool   // a manager of an earlier generation, whose log is void
	returns bool   // it is not known because the cluster was recovered from a state that is older than the node
	blank   bool   // the store itself has nothing yet
}

func (m *Manager) standing(nodeID string) (s standing) {
	m.store.View(func(tx store.ReadTx) {
		c := tx.Cluster()
		if c == nil {
			s.blank = true
			return
		}
		if n := tx.Node(nodeID); n != nil {
			s.role, s.former = n.Role, n.WasManager
			return
		}
		s.returns = api.MayReturn(c, nodeID)
		for _, r := range c.Removed {
			s.removed = s.removed || r.NodeId == nodeID
		}
	})
	return s
}

// catchUp is how long a request of a node that this manager has not heard of, or knows as a worker while it says that it is a manager,
// waits for the store to catch up: the node may have joined or been promoted a moment ago, and a manager that was just started knows
// nothing, or what was true when it stopped, before it hears from the leader.
const catchUp = 5 * time.Second

// role is the role the store gives a node, for authz. A node without a record is refused for good where that is certain; a manager that
// may lag waits, and then says that it does not know. A manager's certificate is issued after the store made the node one, so a store
// that says less lags, or the node was demoted since: the wait tells.
func (m *Manager) role(ctx context.Context, id api.NodeIdentity) (string, error) {
	if role, certain, err := m.roleNow(id); certain {
		return role, err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	w := m.store.Watch(store.KindNode, store.KindCluster)
	defer w.Close()
	for {
		changed := m.Changed()
		role, certain, err := m.roleNow(id)
		if certain {
			return role, err
		}
		select {
		case <-w.C():
			w.Take()
		case <-changed:
		case <-ctx.Done():
			return role, err
		}
	}
}

func (m *Manager) roleNow(id api.NodeIdentity) (role string, certain bool, err error) {
	nodeID := id.NodeID
	switch s := m.standing(nodeID); {
	case s.role != "":
		return s.role, s.role == id.Role || id.Role != api.RoleManager || m.IsLeader(), nil
	case s.returns && id.Role == api.RoleWorker:
		return api.RoleWorker, true, nil // the dispatcher takes it back
	case s.returns && m.IsLeader():
		return "", true, errkind.Denied("node %s joined after the state that the cluster was recovered from: it is taken back as a worker first", nodeID)
	case s.removed, !s.blank && m.IsLeader():
		return "", true, errkind.Denied("node %s was removed from the cluster: it must join again", nodeID)
	}
	unknown := "node " + nodeID + " is not known to this manager"
	if m.LeaderAddr() != "" {
		return "", false, errkind.Unavailable("%s: it lags behind the leader", unknown)
	}
	err = errkind.Unavailable("%s: no leader elected, so it has not caught up yet: more than half of the managers must run and reach each other", unknown)
	return "", false, reason.NoLeader.Mark(err)
}

// admitRaft decides whether a node may exchange Raft streams with us. Its certificate must say manager, and it must not have been removed.
//
// Beyond that, the store's word counts last. A manager that has just started has only its last snapshot, until a leader brings it up to
// date, and that snapshot may have an old role of this very leader. So whoever is known to be in the group is let in, candidates too:
// after a power cut nobody leads.
//
// Of the others, a manager of an earlier generation is never let in: it would bring back what the recovered cluster does not have.
// A worker is refused only by a manager that hears from a leader.
func (m *Manager) admitRaft(id api.NodeIdentity, incoming bool) error {
	if m.isMember(id.NodeID) || m.isListedByAgent(id.NodeID) {
		return m.mayStream(id, false)
	}

	leader, _, _ := m.Leader()
	isLedByAnother := leader != "" && leader != id.NodeID
	isFormer := m.isOfEarlierGeneration(id.NodeID, isLedByAnother)
	if isFormer && incoming {
		return errkind.Denied("raft stream of node %q: its log is of the time before the cluster was recovered: it must come back as a worker first", id.NodeID)
	}
	return m.mayStream(id, isLedByAnother && !isFormer)
}

// isListedByAgent reports whether this node's agent has heard of a manager from a leader. That may be newer than this manager's log.
// A list of another generation than the store's says nothing about this group.
func (m *Manager) isListedByAgent(nodeID string) bool {
	generation, managers := m.followed()
	if !m.standing(nodeID).blank && generation != m.Generation() {
		return false
	}
	return slices.ContainsFunc(managers, func(p *api.ManagerPeer) bool { return p.NodeId == nodeID })
}

// isOfEarlierGeneration judges a node that is not known to be in the group.
func (m *Manager) isOfEarlierGeneration(nodeID string, isLedByAnother bool) bool {
	switch s := m.standing(nodeID); {
	case s.blank:
		// A manager that returns after a recovery starts with an empty log, at the address where the former leader still calls it. That
		// leader's entries would outlast the recovered group's snapshot, and keep this manager from ever catching up. A newer manager
		// that the agent has not heard of yet is let in at a later try.
		generation, _ := m.followed()
		return generation > 0
	case s.returns:
		// The recovered state does not know it. It may also have joined a moment ago, unless this manager's view of the group is current.
		return isLedByAnother || len(m.Managers()) == 1
	default:
		return s.former
	}
}

// followed is Config.Followed.
func (m *Manager) followed() (generation uint64, managers []*api.ManagerPeer) {
	if m.cfg.Followed == nil {
		return 0, nil
	}
	return m.cfg.Followed()
}

// mayStream decides. outsider says that this manager hears from a leader, another node, and the node is not in the group.
func (m *Manager) mayStream(id api.NodeIdentity, outsider bool) error {
	denied := func(why string) error {
		return errkind.Denied("raft stream of node %q: %s", id.NodeID, why)
	}
	switch s := m.standing(id.NodeID); {
	case id.NodeID == "" || id.ClusterID != m.cfg.ClusterID:
		return denied("it has no certificate of this cluster")
	case id.Role != api.RoleManager:
		return denied("its certificate is not a manager's")
	case s.removed:
		return denied("it was removed from the cluster")
	case s.role != "" && s.role != api.RoleManager && outsider:
		return denied("it is a " + s.role)
	}
	return nil
}
