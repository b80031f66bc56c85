package data

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"skein/agent/volumes/lease"
	"skein/manager/api/volumepb"
	"skein/manager/feature/data/leases"
	"skein/manager/feature/data/standbys"
)

// supervisor is lease.Machine. It outlives the daemon.
type supervisor struct{ *machine }

func (s supervisor) Uptime() time.Duration { return time.Since(s.w.began) + time.Second }

func (s supervisor) Writers() map[string][]string {
	all := map[string][]string{}
	s.w.locked(func() {
		for id, c := range s.containers {
			if c.running {
				all[id] = c.names
			}
		}
	})
	return all
}

func (s supervisor) EndAt(_ context.Context, id string, at time.Duration) error {
	s.w.locked(func() {
		c := s.containers[id]
		if c == nil || s.w.defect == immortal {
			return
		}
		c.endAt = at
		time.AfterFunc(at-s.Uptime(), func() {
			s.w.locked(func() {
				if at != 0 && c.endAt == at && !c.ended {
					s.w.note("%s: the lease of task %.5s has ended", s.host, id)
					c.end()
				}
			})
		})
	})
	return nil
}

// leaseFile is lease.File. A daemon has ended before the next one reads it.
type leaseFile struct {
	on   *machine
	list *volumepb.LeaseList
}

func (f *leaseFile) Load() (*volumepb.LeaseList, error) { return f.list, nil }

func (f *leaseFile) Save(list *volumepb.LeaseList) (err error) {
	f.on.w.locked(func() { err = f.on.diskError() })
	if err == nil {
		f.list = list
	}
	return err
}

func (m *machine) leaseCluster(id string) lease.Cluster {
	return lease.Cluster{NodeID: id,
		Leader: func() (volumepb.LeasesClient, func(), error) { return toLeader{m}, func() {}, nil },
		Node: func(id, _ string) (volumepb.NodeLeasesClient, func(), error) {
			return toPeer{toNode{m.w, id}, m}, func() {}, nil
		},
	}
}

// carry is a call that takes time, and may be cut off before or after it has had its effect. there is asked with the lock.
func carry[T any](ctx context.Context, w *world, most time.Duration, there func() bool, f func() (T, error)) (none T, _ error) {
	arrives := func() (yes bool) {
		if w.takes(ctx, most) == nil {
			w.locked(func() { yes = there() })
		}
		return yes
	}
	if !arrives() {
		return none, errAway
	}
	answer, err := f()
	if !arrives() {
		return none, errAway
	}
	return answer, err
}

func (l toLeader) Renew(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.LeaseList, error) {
	t := l.m.leader()
	return carry(ctx, l.m.w, 50*time.Millisecond, func() bool { return t != nil && l.m.reaches() && l.m.w.term == t }, func() (*volumepb.LeaseList, error) {
		return t.leases.Renew(ctx, r)
	})
}

// onNode is carry from the leader to the daemon of a node.
func onNode[T any](ctx context.Context, n toNode, most time.Duration, f func(*machine, *daemon) (T, error)) (T, error) {
	var m *machine
	var d *daemon
	return carry(ctx, n.w, most, func() bool {
		if m == nil {
			if m = n.w.machine(n.id); m != nil {
				d = m.daemon
			}
		}
		return m != nil && m.reaches() && m.daemon == d
	}, func() (T, error) { return f(m, d) })
}

func (n toNode) Notify(ctx context.Context, r *volumepb.Done, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return onNode(ctx, n, 20*time.Millisecond, func(_ *machine, d *daemon) (*volumepb.Done, error) { return d.witness.Notify(ctx, r) })
}

func (n toNode) Fence(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.Fenced, error) {
	if n.w.defect == unfenced {
		return &volumepb.Fenced{Silence: int64(time.Hour)}, nil
	}
	return onNode(ctx, n, 20*time.Millisecond, func(_ *machine, d *daemon) (*volumepb.Fenced, error) { return d.witness.Fence(ctx, r) })
}

func (n toNode) Silence(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.Fenced, error) {
	return onNode(ctx, n, 20*time.Millisecond, func(_ *machine, d *daemon) (*volumepb.Fenced, error) { return d.witness.Silence(ctx, r) })
}

func (toNode) Witness(context.Context, *volumepb.LeaseList, ...grpc.CallOption) (*volumepb.LeaseList, error) {
	panic("a manager asks no witness")
}

// toPeer carries one node's questions to another. They may meet though one of them reaches no leader.
type toPeer struct {
	toNode
	from *machine
}

// meets reports whether two daemons reach each other. The caller has the lock.
func (m *machine) meets(other *machine) bool {
	return other != nil && m.daemon != nil && other.daemon != nil && !time.Now().Before(m.aloneUntil) && !time.Now().Before(other.aloneUntil)
}

func (p toPeer) Witness(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.LeaseList, error) {
	var d *daemon
	return carry(ctx, p.w, 50*time.Millisecond, func() bool {
		other := p.w.machine(p.id)
		if !p.from.meets(other) || p.w.defect == mute {
			return false
		}
		d = other.daemon
		return true
	}, func() (*volumepb.LeaseList, error) { return d.witness.Witness(ctx, r) })
}

func (d defect) leases(real standbys.Leases) standbys.Leases {
	switch d {
	case sleepy:
		return endless{real}
	case rosy, impatient:
		return misinformed{real, d}
	}
	return real
}

// misinformed gets one fact about a silent node wrong.
type misinformed struct {
	standbys.Leases
	defect defect
}

func (m misinformed) Expiry(ctx context.Context, node string, volumes []string) (leases.Expiry, error) {
	expiry, err := m.Leases.Expiry(ctx, node, volumes)
	if m.defect == rosy {
		expiry.At = time.Now().Add(silence - leaseTime)
	} else {
		expiry.ClusterStarted = time.Time{}
	}
	return expiry, err
}

type endless struct{ standbys.Leases }

func (endless) Unrenewed(string, []string) (time.Time, error) { return time.Now().Add(time.Hour), nil }
