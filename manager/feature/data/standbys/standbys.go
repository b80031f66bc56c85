// Package standbys keeps a copy of a volume on a second node, starts the volume's tasks there when their node is gone, and moves volumes
// while their tasks run. See ../DESIGN.md.
//
// The methods of volumeSet are the rules: they read one view of the store and call nobody. Those of Server carry them out.
package standbys

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// Leases is what a failover needs of package leases.
type Leases interface {
	Unrenewed(node string, volumes []string) (time.Time, error)
	Expiry(ctx context.Context, node string, volumes []string) (leases.Expiry, error)
	ClusterStarted(ctx context.Context, node string, volumes []string) (time.Time, error)
	End(ctx context.Context, node string, volumes []string) ([]*api.Change, error)
}

// InTransit returns the services whose standby settings a deploy may yet hand to another service, each with its stack.
type InTransit func(store.ReadTx) (stackByService map[string]string)

// Server is the feature of one manager.
type Server struct {
	volumepb.UnimplementedStandbysServer
	Nodes     feature.Nodes[volumepb.NodeStandbysClient]
	env       feature.Env
	leases    Leases
	inTransit InTransit
	jobs      *feature.Jobs
}

// New returns the feature of a manager.
func New(env feature.Env, l Leases, inTransit InTransit) *Server {
	return &Server{
		Nodes:     feature.NodesOf(env, volumepb.NewNodeStandbysClient),
		env:       env,
		leases:    l,
		inTransit: inTransit,
		jobs:      feature.NewJobs(backoff.Doubling{First: time.Second, Max: time.Minute}),
	}
}

// Feature is how it joins its manager.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{
		Name: "standbys",
		Lead: func(ctx context.Context) error {
			return s.jobs.Run(ctx, s.env, s.plan, store.KindService, store.KindDocument, store.KindNode, store.KindCluster)
		},
		Routes: feature.Routes(
			endpoint.BindBody(endpoint.FailOverVolume, s.handleFailover),
			endpoint.BindBody(endpoint.MoveRunningVolume, s.handleMove),
		),
		Services: map[*grpc.ServiceDesc]any{&volumepb.Standbys_ServiceDesc: s},
	}
}

func (s *Server) plan(tx store.ReadTx) (jobs []feature.Job) {
	planSet := func(set *volumeSet) {
		for _, job := range s.jobsFor(set, time.Now()) {
			if job.Run != nil {
				job.Names = set.names
				jobs = append(jobs, job)
			}
		}
	}
	forEachSet(tx, planSet, ignoreUndecodable)
	return jobs
}

// ignoreUndecodable passes over a set whose records cannot be read. Its status reports that.
func ignoreUndecodable(string, error) {}

// jobsFor returns what is to be done for a set, the most urgent first. All of it follows from the store, so the next leader goes on where
// this one ends.
func (s *Server) jobsFor(set *volumeSet, now time.Time) []feature.Job {
	name := set.names[0]
	if set.isHandingOver() {
		promote := func(ctx context.Context) error { return s.recordError(ctx, name, s.promote(ctx, name)) }
		return []feature.Job{{Kind: "promote", Run: promote}}
	}
	leaseChanges := set.tidy(now)
	if leaseChanges != nil || set.changes() != nil {
		return []feature.Job{{Kind: "tidy", Run: func(ctx context.Context) error { return s.tidy(ctx, name) }}}
	}
	// A node that fails to keep a spare must not hold up the rounds to another node, so both jobs are planned.
	return []feature.Job{s.keepJob(set), s.standbyJob(set, now)}
}

func (s *Server) standbyJob(set *volumeSet, now time.Time) feature.Job {
	source, err := set.primary()
	if err != nil || set.isHeld() {
		return feature.Job{}
	}
	// No round is taken from a failed disk, which may send garbage over the only good copy.
	if !set.inOrder(source) || set.hasFailedDisk(source) {
		return s.failoverJob(set, source, now)
	}
	if set.policy == nil && set.policyMayReturn(source, s.inTransit) {
		return feature.Job{}
	}
	if nodeID, names := set.outdatedCopies(source, now); nodeID != "" {
		return feature.Job{Kind: "drop", Nodes: []string{nodeID}, Run: func(ctx context.Context) error { return s.drop(ctx, nodeID, names) }}
	}
	if set.policy == nil || len(source) == 0 {
		return feature.Job{}
	}
	return s.roundJob(set, source, now)
}

func (s *Server) tidy(ctx context.Context, name string) error {
	return s.updateSet(ctx, name, func(set *volumeSet, tx store.WriteTx) error {
		tx.Add(set.tidy(time.Now())...)
		return nil
	})
}

// runExclusively runs what a person or a node has asked for, while no other job works on the set of a volume.
func (s *Server) runExclusively(ctx context.Context, name string, run func(context.Context) error) error {
	if name == "" {
		return errkind.Invalid("name a volume")
	}
	job := feature.Job{Run: run}
	err := s.env.Store.View(func(tx store.ReadTx) {
		set := indexSlots(tx).setToMove(name)
		job.Names = slices.Concat(set.names, set.binds)
	})
	if err != nil {
		return err
	}
	return s.jobs.Do(ctx, job)
}

// withVolumeSet calls read with the set of a volume that exists, and the copies that its tasks start on.
func (s *Server) withVolumeSet(name string, read func(*volumeSet, primary) error) (err error) {
	if isBindPath(name) {
		return errkind.Invalid("name a volume: binds have no standby copies")
	}
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		set := indexSlots(tx).setOf(name)
		var source primary
		if source, err = set.settledPrimary(name); err == nil {
			err = read(set, source)
		}
	})
	return cmp.Or(undecodable, err)
}

// settledPrimary is primary for a request that names a volume of the set.
func (s *volumeSet) settledPrimary(name string) (primary, error) {
	source, err := s.primary()
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains(source.names(), name):
		return nil, errkind.NotFound(`no node of the cluster has it: see "skein volume ls --cluster"`)
	case s.isHandingOver():
		return nil, errkind.Conflict("it is being handed over to node %s", source.hostname())
	}
	return source, nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
