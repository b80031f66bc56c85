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

// applySettings has Raft take snapshots and cut its log as the spec says.
func (n *Node) applySettings() error {
	spec := n.settings()
	n.reload.Lock()
	defer n.reload.Unlock()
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
