package consensus

import "skein/manager/api/metric"

// Collect adds the metrics of this member of the group.
func (n *Node) Collect(set *metric.Set) {
	set.Add("skein_raft_leader", "Whether this manager leads.", metric.Bool(n.IsLeader()))
	set.Add("skein_raft_has_leader", "Whether this manager knows a leader.", metric.Bool(n.LeaderID() != ""))
	set.Add("skein_raft_term", "The current term, which grows with each election.", float64(n.Term()))
	set.Add("skein_raft_last_index", "The newest entry in this manager's log.", float64(n.raft.LastIndex()))
	set.Add("skein_raft_applied_index", "The newest entry that this manager has applied.", float64(n.raft.AppliedIndex()))
	set.AddHistogram("skein_raft_write_duration_seconds", "Time from the proposal of a write to its result, on the leader.", &n.writes)
}
