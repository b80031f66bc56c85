package consensus

import (
	"encoding/json"
	"time"

	"github.com/hashicorp/raft"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/store"
)

const (
	// settingsEvery is how often the cluster's spec is read. Raft itself considers a snapshot no more often.
	settingsEvery = 30 * time.Second
	// minSnapshots leaves one to fall back to when the newest is damaged.
	minSnapshots = 2

	// Docker's defaults are in every spec that nobody changed, and stand for those of Config.
	defaultSpecInterval = 10000
	defaultSpecTrailing = 500
	defaultSpecElection = 10
)

// settings returns the Raft part of the cluster's spec, which is empty until the store has one.
func (n *Node) settings() swarm.RaftConfig {
	var spec struct{ Raft swarm.RaftConfig }
	n.cfg.Store.View(func(tx store.ReadTx) { _ = json.Unmarshal(tx.Cluster().GetSpecJson(), &spec) })
	return spec.Raft
}

// snapshotFiles opens the snapshots' directory. Each snapshot written through the result deletes those that the spec does not keep.
func (n *Node) snapshotFiles() (*raft.FileSnapshotStore, error) {
	keep := minSnapshots
	if old := n.settings().KeepOldSnapshots; old != nil {
		keep = max(keep, int(*old)+1)
	}
	if keep == minSnapshots {
		return n.snaps.files, nil
	}
	return raft.NewFileSnapshotStoreWithLogger(n.cfg.Dir, keep, newLogger(n.log))
}

// applySettings has Raft take snapshots and cut its log as the spec says, and notes the ticks for applyTicks.
func (n *Node) applySettings() error {
	spec := n.settings()
	n.reload.Lock()
	defer n.reload.Unlock()
	n.ticks = ticks{election: spec.ElectionTick, heartbeat: spec.HeartbeatTick}
	conf := n.raft.ReloadableConfig()
	conf.SnapshotThreshold, conf.TrailingLogs = n.cfg.SnapshotThreshold, n.cfg.TrailingLogs
	if v := spec.SnapshotInterval; v != 0 && v != defaultSpecInterval {
		conf.SnapshotThreshold = v
	}
	if v := spec.LogEntriesForSlowFollowers; v != 0 && v != defaultSpecTrailing {
		conf.TrailingLogs = v
	}
	return n.raft.ReloadConfig(conf)
}

// ticks are the spec's times of elections, in tenths of Timing.Heartbeat. Zero is the default.
type ticks struct{ election, heartbeat int }

// applyTicks gives Raft the timeouts for its state, and returns the heartbeat timeout. Raft has that one setting for two things: a follower
// waits so long for its leader, and a leader sends ten heartbeats in that time.
func (n *Node) applyTicks(state raft.RaftState) time.Duration {
	n.reload.Lock()
	defer n.reload.Unlock()
	election := time.Duration(max(n.ticks.election, defaultSpecElection))
	old := n.raft.ReloadableConfig()
	conf := old
	conf.ElectionTimeout = n.cfg.Timing.Election * election / defaultSpecElection
	conf.HeartbeatTimeout = n.cfg.Timing.Heartbeat * election / defaultSpecElection
	if state == raft.Leader {
		conf.HeartbeatTimeout = min(conf.HeartbeatTimeout, n.cfg.Timing.Heartbeat*time.Duration(max(n.ticks.heartbeat, 1)))
	}
	if conf != old {
		if err := n.raft.ReloadConfig(conf); err != nil {
			n.log.Warn("the Raft ticks of the cluster's spec are not applied", "err", err)
			return old.HeartbeatTimeout
		}
	}
	return conf.HeartbeatTimeout
}
