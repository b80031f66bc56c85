// Package backups makes the backups of volumes, of the cluster's state and of its images by schedule, proves them, and restores them.
// See DESIGN.md.
package backups

import (
	"context"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Config is what the feature needs beside its manager's Env.
type Config struct {
	feature.Env
	// NodeID is this manager's.
	NodeID string
	// Adopt makes restored copies the data of their volumes, all or none.
	Adopt func(context.Context, ...volume.Request) ([]volume.Outcome, error)
}

// Backups is the feature of one manager.
type Backups struct {
	Config
	connect func(*store.Node) (_ backuppb.NodeBackupsClient, done func(), _ error)

	mu     sync.Mutex
	turns  map[string]chan struct{} // by target, capacity 1
	pruned map[string]time.Time     // by target
}

// New returns the feature of a manager.
func New(cfg Config) *Backups {
	b := &Backups{Config: cfg, turns: map[string]chan struct{}{}, pruned: map[string]time.Time{}}
	b.connect = func(n *store.Node) (backuppb.NodeBackupsClient, func(), error) {
		conn, err := cfg.DialNode(n.RpcAddr)
		if err != nil {
			return nil, nil, err
		}
		return backuppb.NewNodeBackupsClient(conn), func() { _ = conn.Close() }, nil
	}
	return b
}

// Feature is how it joins its manager.
func (b *Backups) Feature() feature.Feature {
	return feature.Feature{
		Name: "backups",
		Lead: func(ctx context.Context) error {
			return feature.Each(ctx, b.Store, func(tx store.ReadTx) []string { return targets.Names(tx, "") }, b.serve)
		},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListBackupTargets, b.listTargets),
			endpoint.BindBody(endpoint.SetBackupTarget, b.setTarget),
			endpoint.Bind(endpoint.RemoveBackupTarget, b.removeTarget),
			endpoint.Bind(endpoint.ResumeBackups, b.resume),
			endpoint.Bind(endpoint.GetBackupStatus, b.status),
			endpoint.Bind(endpoint.ListBackups, b.listBackups),
			endpoint.BindBody(endpoint.RunBackups, b.runNow),
			endpoint.BindBody(endpoint.VerifyBackups, b.verifyNow),
			endpoint.BindBody(endpoint.RestoreBackups, b.restore),
		),
	}
}

// turn waits until nothing else is written to a target. So its limit holds, and retention sees no backup that is half done.
func (b *Backups) turn(ctx context.Context, target string) (done func(), _ error) {
	b.mu.Lock()
	if b.turns[target] == nil {
		b.turns[target] = make(chan struct{}, 1)
	}
	turn := b.turns[target]
	b.mu.Unlock()
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// call has a node do something. Streams that f leaves open end with it.
func (b *Backups) call(ctx context.Context, nodeID string, f func(context.Context, backuppb.NodeBackupsClient) error) error {
	var n *store.Node
	b.Store.View(func(tx store.ReadTx) { n = tx.Node(nodeID) })
	switch {
	case n == nil:
		return errkind.Unavailable("node %s was removed", nodeID)
	case n.Status.GetState() == "down":
		return errkind.Unavailable("node %s is down", n.Hostname)
	case n.FeatureLevel < api.LevelGates:
		return errkind.NotBuilt("node %s is of an older version: upgrade it", n.Hostname)
	}
	client, done, err := b.connect(n)
	if err == nil {
		defer done()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		err = f(ctx, client)
	}
	if err = api.FromGRPC(err); err != nil {
		return errkind.Reword(err, "node %s: %v", n.Hostname, err)
	}
	return nil
}

func isReady(n *store.Node) bool { return n.GetStatus().GetState() == "ready" }
