package manager

import (
	"skein/manager/alerts"
	"skein/manager/api/metric"
	"skein/manager/metrics"
	"skein/manager/store"
)

// Collect adds the metrics of a manager. Only the leader reports the cluster's objects, so that sums count them once.
func Collect(m *Manager, set *metric.Set) {
	if node, err := m.node(); err == nil {
		node.Collect(set)
	}
	if m.IsLeader() {
		metrics.Collect(set, m.store, group{m}.quorum())
		m.store.View(func(tx store.ReadTx) { alerts.Collect(set, tx) })
	}
}

// quorum is meaningful on the leader.
func (g group) quorum() (q metrics.Quorum) {
	for _, p := range g.m.Managers() {
		q.Voters++
		if _, _, reachable := g.ManagerStatus(p.NodeId); reachable {
			q.Reachable++
		}
	}
	return q
}
