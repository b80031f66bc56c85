package lease

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// maxFences bounds the leases that a witness remembers. Each failover adds one for each of its volumes.
const maxFences = 1000

// Server implements volumepb.NodeLeasesServer. As a witness it renews every lease that the leader has not fenced. It needs no list of
// leases, because a node asks only the witness that its lease names.
type Server struct {
	volumepb.UnimplementedNodeLeasesServer
	keeper  *Keeper
	file    File
	started time.Duration // it may have renewed any lease until then

	mu       sync.Mutex
	unread   error // why the fences are not known
	fences   []*volumepb.Lease
	renewed  map[string]time.Duration // by node
	fencedAt map[string]time.Duration // by lease: its node's last renewal before the fence
}

// NewServer returns the server of a node, with the fences that its file has.
func NewServer(k *Keeper, file File) *Server {
	list, err := file.Load()
	return &Server{keeper: k, file: file, started: k.machine.Uptime(), unread: err, fences: list.GetLeases(),
		renewed: map[string]time.Duration{}, fencedAt: map[string]time.Duration{}}
}

// Notify implements volumepb.NodeLeasesServer.
func (s *Server) Notify(ctx context.Context, _ *volumepb.Done) (*volumepb.Done, error) {
	return &volumepb.Done{}, api.ToGRPC(s.keeper.Notify(ctx))
}

// Witness implements volumepb.NodeLeasesServer.
func (s *Server) Witness(_ context.Context, r *volumepb.LeaseList) (*volumepb.LeaseList, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unread != nil {
		return nil, api.ToGRPC(fmt.Errorf("it is not known which leases are fenced: %w", s.unread))
	}
	s.renewed[r.NodeId] = s.keeper.machine.Uptime()
	isFenced := func(l *volumepb.Lease) bool { return has(s.fences, l.Id) }
	return &volumepb.LeaseList{Leases: slices.DeleteFunc(slices.Clone(r.Leases), isFenced)}, nil
}

// Fence implements volumepb.NodeLeasesServer.
func (s *Server) Fence(_ context.Context, r *volumepb.LeaseList) (*volumepb.Fenced, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The times of renewals are not stored, so any lease may have been renewed just before this daemon started.
	last := s.started
	for _, l := range r.Leases {
		if !has(s.fences, l.Id) {
			s.fences = append(s.fences, &volumepb.Lease{Id: l.Id})
			s.fencedAt[l.Id] = s.renewed[r.NodeId]
		}
		last = max(last, s.fencedAt[l.Id])
	}
	for len(s.fences) > maxFences {
		delete(s.fencedAt, s.fences[0].Id)
		s.fences = s.fences[1:]
	}
	// A file that could not be read is left alone. Saving would drop its fences, and such a witness renews no lease anyway.
	if s.unread == nil {
		if err := s.file.Save(&volumepb.LeaseList{Leases: s.fences}); err != nil {
			return nil, api.ToGRPC(err)
		}
	}
	return &volumepb.Fenced{Silence: int64(s.keeper.machine.Uptime() - last)}, nil
}

// Silence implements volumepb.NodeLeasesServer.
func (s *Server) Silence(_ context.Context, r *volumepb.LeaseList) (*volumepb.Fenced, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.started
	for _, l := range r.Leases {
		if has(s.fences, l.Id) {
			last = max(last, s.fencedAt[l.Id])
		} else {
			last = max(last, s.renewed[r.NodeId])
		}
	}
	now := s.keeper.machine.Uptime()
	return &volumepb.Fenced{Silence: int64(now - last), Running: int64(now - s.started)}, nil
}
