package manager

import (
	"context"
	"slices"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/consensus"
	"skein/manager/store"
	"skein/manager/store/levels"
	"skein/runtime/backoff"
)

// levelKnown is the highest feature level that every manager knows.
func (m *Manager) levelKnown(tx store.ReadTx, peers []consensus.Peer) uint32 {
	return levels.Known(tx, func(id string) bool {
		return slices.ContainsFunc(peers, func(p consensus.Peer) bool { return p.ID == id })
	}, m.store.Highest())
}

// keepLevel raises the cluster's feature level, while this manager leads, when it is due.
func (m *Manager) keepLevel(ctx context.Context, node *consensus.Node) error {
	w := m.store.Watch(store.KindNode, store.KindCluster)
	defer w.Close()
	pauses := backoff.Doubling{First: groupRetry, Max: groupRetryMax}
	for {
		changed := m.Changed() // of the group, too
		again, err := m.stepLevel(ctx, node)
		switch {
		case err == nil || errdefs.IsConflict(err): // who was faster wakes us
			pauses.Reset()
		case ctx.Err() == nil:
			pause := pauses.Next()
			m.log.Warn("raise the cluster's feature level", "err", err, "retry_in", pause)
			again = time.Now().Add(pause)
		}
		var due <-chan time.Time
		if !again.IsZero() {
			due = time.After(time.Until(again))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-w.C():
			w.Take()
		case <-due:
		}
	}
}

// stepLevel does what is due now, and returns when to do so again.
func (m *Manager) stepLevel(ctx context.Context, node *consensus.Node) (again time.Time, err error) {
	peers, err := node.Peers()
	if err != nil {
		return time.Time{}, err
	}
	var old *store.Cluster
	var next *api.ClusterRecord
	_, err = m.store.Update(ctx, func(tx store.WriteTx) error {
		if old, next = tx.Cluster(), nil; old == nil {
			return nil
		}
		if next, again = levels.Next(old, m.levelKnown(tx, peers), time.Now()); next == nil {
			return nil
		}
		tx.Add(api.Expecting("cluster", old.Id, old.Meta.GetVersion()))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: next}})
		return nil
	})
	switch {
	case err != nil || next == nil:
	case next.FeatureLevel > old.FeatureLevel:
		m.log.Info("the cluster uses a higher feature level from now on: managers of versions that do not know it stop", "level", next.FeatureLevel, "was", old.FeatureLevel)
	case next.LevelHold != nil:
		m.log.Info("all managers know a higher feature level: until the cluster uses it, their former version can return", "level", next.LevelHold.Level,
			"cluster", old.FeatureLevel, "until", again, "now", "skein swarm upgrade --finish")
	}
	return again, err
}
