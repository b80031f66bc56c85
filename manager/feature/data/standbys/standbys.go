// Package standbys keeps a copy of a volume on a second node, starts the volume's tasks there when their node is gone, and moves volumes
// while their tasks run. See ../DESIGN.md.
package standbys

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
)

// Leases is what a failover needs of package leases.
type Leases interface {
	Unrenewed(node string, volumes []string) time.Time
	End(ctx context.Context, node string, volumes []string) ([]*api.Change, error)
}

// Server is the feature of one manager.
type Server struct {
	Nodes  feature.Nodes[volumepb.NodeStandbysClient]
	env    feature.Env
	leases Leases
	jobs   *feature.Jobs
}

// New returns the feature of a manager.
func New(env feature.Env, l Leases) *Server {
	return &Server{Nodes: feature.NodesOf(env, volumepb.NewNodeStandbysClient), env: env, leases: l,
		jobs: feature.NewJobs(backoff.Doubling{First: time.Second, Max: time.Minute})}
}

// Feature is how it joins its manager.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{
		Name: "standbys",
		Lead: func(ctx context.Context) error {
			return s.jobs.Run(ctx, s.env, s.plan, store.KindService, store.KindDocument, store.KindNode, store.KindCluster)
		},
		Routes: feature.Routes(
			endpoint.BindBody(endpoint.FailOverVolume, s.failOverNow),
			endpoint.BindBody(endpoint.MoveRunningVolume, s.moveNow),
		),
	}
}

func (s *Server) plan(tx store.ReadTx) (jobs []feature.Job) {
	eachSet(tx, func(set *set) {
		if job := s.next(set, time.Now()); job.Run != nil {
			job.Names = set.names
			jobs = append(jobs, job)
		}
	}, func(string, error) {}) // its status says so
	return jobs
}

// next returns what is to be done for a set. All of it follows from the store, so the next leader goes on where this one ends.
func (s *Server) next(set *set, now time.Time) feature.Job {
	first := set.names[0]
	if set.handsOver() {
		return feature.Job{Kind: "promote", Run: func(ctx context.Context) error { return s.noting(ctx, first, s.promote(ctx, first)) }}
	}
	if more := set.tidy(); more != nil || set.changes() != nil {
		return feature.Job{Kind: "tidy", Run: func(ctx context.Context) error { return s.tidy(ctx, first) }}
	}
	list, err := set.primary()
	switch {
	case err != nil || set.held():
		return feature.Job{}
	case len(list) > 0 && !feature.IsReady(set.tx.Node(list[0].Node)):
		if set.policy == nil || set.policy.Failover == 0 || set.asks(list, now) != "" {
			return feature.Job{}
		}
		return feature.Job{Kind: "failover", Run: func(ctx context.Context) error { return s.failOverInTime(ctx, list) }}
	case !set.inOrder(list):
		return feature.Job{}
	}
	if node, names := set.outdated(list); node != "" {
		return feature.Job{Kind: "drop", Nodes: []string{node}, Run: func(ctx context.Context) error { return s.drop(ctx, node, names) }}
	}
	if set.policy == nil || len(list) == 0 {
		return feature.Job{}
	}
	return s.nextRound(set, list, now)
}

// noting stores the error of a job for lists and alerts, and returns it.
func (s *Server) noting(ctx context.Context, name string, failed error) error {
	if failed == nil || ctx.Err() != nil {
		return failed
	}
	_ = s.update(ctx, name, func(set *set, _ store.WriteTx) error { // it is in the log too
		for _, r := range set.records {
			r.Error = failed.Error()
		}
		return nil
	})
	return failed
}

func (s *Server) tidy(ctx context.Context, name string) error {
	return s.update(ctx, name, func(set *set, tx store.WriteTx) error {
		tx.Add(set.tidy()...)
		return nil
	})
}

// tidy makes the records say what is true while no job runs, and returns the changes of leases that go with that.
func (s *set) tidy() (changes []*api.Change) {
	for _, name := range s.names {
		r := s.records[name]
		for _, node := range slices.Clone(r.Holders) {
			if s.tx.Node(node) == nil {
				r.release(node)
			}
		}
		if r.Failover != nil {
			if old := s.catalog.On(name, r.Failover.From); old == nil || old.State != volume.Spare {
				r.Failover = nil
			}
		}
		if r.Move = ""; s.policy == nil && r.Holders == nil {
			r.Error = ""
		}
		for _, cp := range s.catalog.Data(name) {
			if cp.Leaving != "" { // its move has broken off
				s.catalog.Vacate(cp, nil)
			}
			if cp.Standby != "" && cp.Standby != r.Node {
				s.catalog.NoteStandby(cp, "")
			}
		}
	}
	list, _ := s.primary() // without any, there is no lease
	for _, name := range s.names {
		changes = append(changes, s.tidyLease(name, list)...)
	}
	return changes
}

// tidyLease gives a volume a lease once there is a copy to fail over to. The terms of a node that is silent stay: it keeps those that it knows.
func (s *set) tidyLease(name string, list []*volumes.Copy) []*api.Change {
	r := s.records[name]
	i := slices.IndexFunc(list, func(cp *volumes.Copy) bool { return cp.Name == name })
	switch {
	case r.Leased != "" && (i < 0 || list[i].Node != r.Leased):
	case i < 0, !feature.IsReady(s.tx.Node(list[i].Node)):
		return nil
	case s.policy != nil && s.policy.Failover > 0 && r.Node != "" && r.Node != list[i].Node:
		r.Leased = list[i].Node
		return leases.Set(s.tx, r.Leased, name, leases.Terms{Duration: s.policy.Failover, Witness: r.Node})
	case r.Leased == "":
		return nil
	}
	defer func() { r.Leased = "" }()
	return leases.Set(s.tx, r.Leased, name, leases.Terms{})
}
