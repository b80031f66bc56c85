// Package backups makes the backups of volumes, of the cluster's state and of its images by schedule, proves them, and restores them.
// See DESIGN.md.
package backups

import (
	"context"
	"sync"
	"time"

	"skein/manager/api/backuppb"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/images"
	"skein/manager/store"
)

// Config is what the feature needs beside its manager's Env.
type Config struct {
	feature.Env
	// NodeID is this manager's.
	NodeID string
	// ResticDir is the destination.Restic.Dir of this node.
	ResticDir string
	// CheckMove returns why the copy of a volume cannot move off a node.
	CheckMove func(ctx context.Context, name, node string) error
	// Adopt makes restored copies the data of their volumes, all or none.
	Adopt func(context.Context, ...volume.Request) ([]volume.Outcome, error)
	// HooksRunSince returns the hooks that deploys of a stack have run since a time. The abandoned ones must not run again.
	HooksRunSince func(tx store.ReadTx, stack string, since time.Time) (inForce, abandoned []string)
	// StackVersions tells which images the rollback of a stack needs.
	StackVersions images.StackVersions
}

// Backups is the feature of one manager.
type Backups struct {
	Config
	nodes feature.Nodes[backuppb.NodeBackupsClient]

	mu       sync.Mutex
	turns    map[string]chan struct{} // by target, capacity 1
	pruned   map[string]time.Time     // by target
	restores map[string]int           // under way, by target

	restoredStacks []string // once for each plan of a restore that is under way
}

// New returns the feature of a manager.
func New(cfg Config) *Backups {
	nodes := feature.NodesOf(cfg.Env, backuppb.NewNodeBackupsClient)
	return &Backups{Config: cfg, nodes: nodes, turns: map[string]chan struct{}{}, pruned: map[string]time.Time{}, restores: map[string]int{}}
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
			endpoint.BindBody(endpoint.RemoveBackup, b.removeBackup),
			endpoint.BindBody(endpoint.RestoreBackups, b.restore),
			endpoint.BindBody(endpoint.PlanRestore, b.answerPlan),
			endpoint.Bind(endpoint.GetVolumeHistory, b.volumeHistory),
			endpoint.BindBody(endpoint.PlanVolume, b.planVolume),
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
