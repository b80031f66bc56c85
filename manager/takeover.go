package manager

import (
	"context"
	"errors"
	"time"

	"skein/manager/api"
	"skein/manager/consensus"
	"skein/manager/dispatcher"
	"skein/manager/migrate"
	"skein/manager/store"
	"skein/manager/store/levels"
	"skein/runtime/backoff"
)

// An elected manager brings the cluster to what its controllers take for granted, before it starts them: at least api.MinLevel, no ready
// worker below that level, and today's formats.

// handBackWithin bounds the attempts to leave the cluster to a manager that is too old. One that answers pings may still be unable to
// lead, and no controller runs meanwhile.
const handBackWithin = time.Minute

// takeOver reports whether the leader's parts may start. It tries until ctx ends, which it does with the leadership.
func (m *Manager) takeOver(ctx context.Context, node *consensus.Node) bool {
	began := time.Now()
	pauses := backoff.Doubling{First: groupRetry, Max: groupRetryMax}

	for {
		var err error
		successor, isFound := m.tooOldManager(ctx, node)

		if isFound && time.Since(began) < handBackWithin {
			m.log.Info("a manager that is too old for this one is reachable: it leads until it is upgraded", "manager", successor.ID)
			err = node.TransferLeadershipTo(ctx, successor)
		} else if err = m.modernize(ctx); err == nil {
			return true
		}

		pause := pauses.Next()
		if err != nil && ctx.Err() == nil {
			m.log.Warn("take over as the leader", "err", err, "retry_in", pause)
		}
		if backoff.Sleep(ctx, pause) != nil {
			return false
		}
	}
}

// lowestLevel is the lowest level of a cluster that this manager leads. Only a test's manager knows less than api.MinLevel.
func (m *Manager) lowestLevel() uint32 { return min(api.MinLevel, m.cfg.Level) }

// tooOldManager returns a reachable manager that would stop if the level rose.
func (m *Manager) tooOldManager(ctx context.Context, node *consensus.Node) (_ consensus.Peer, isFound bool) {
	var level uint32
	m.store.View(func(tx store.ReadTx) { level = tx.Cluster().GetFeatureLevel() })
	if level >= m.lowestLevel() {
		return consensus.Peer{}, false
	}

	peers, _ := node.Peers() // It fails only when the term is over.
	for _, peer := range peers {
		var rec *store.Node
		m.store.View(func(tx store.ReadTx) { rec = tx.Node(peer.ID) })
		if peer.ID == m.cfg.NodeID || !peer.Voter || !rec.IsTooOld() {
			continue
		}

		// The record is stale if that manager has been upgraded while nobody led.
		if pong := m.ping(ctx, rec); pong != nil && pong.FeatureLevel < api.MinLevel {
			return peer, true
		}
	}
	return consensus.Peer{}, false
}

// modernize raises the level, holds back the nodes that are too old, and runs the migrations. Each is safe to repeat.
func (m *Manager) modernize(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err // A ping that the end of the term has cut short proves nothing.
	}

	var before *store.Cluster
	m.store.View(func(tx store.ReadTx) { before = tx.Cluster() })
	if before == nil || m.cfg.Level < api.MinLevel {
		return nil // The cluster is about to be made, or this is a test's manager.
	}

	if before.FeatureLevel < api.MinLevel {
		if err := m.raiseToMinLevel(ctx, before); err != nil {
			return err
		}
	}

	_, err := m.store.Update(ctx, func(tx store.WriteTx) error {
		for _, change := range dispatcher.HoldTooOld(tx) {
			tx.Add(change)
		}
		return nil
	})
	if err != nil {
		return err
	}

	err = migrate.Run(ctx, m.store)
	if _, ok := errors.AsType[*migrate.IncompleteError](err); ok {
		m.log.Error("some stored objects keep an old format, and the next leader tries them again", "err", err)
		return nil
	}
	return err
}

func (m *Manager) raiseToMinLevel(ctx context.Context, before *store.Cluster) error {
	_, err := m.store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(api.Expecting("cluster", before.Id, before.Meta.GetVersion()))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: levels.Raise(before, api.MinLevel)}})
		return nil
	})
	if err != nil {
		return err
	}

	m.log.Info("the cluster uses a higher feature level from now on: managers of versions that do not know it stop",
		"level", api.MinLevel, "was", before.FeatureLevel)
	return nil
}
