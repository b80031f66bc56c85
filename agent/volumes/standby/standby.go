// Package standby keeps copies of other nodes' volumes, sends this node's to theirs, and makes a copy a volume. The leader says when; see
// manager/feature/data for the design.
package standby

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Engine knows which containers have a volume.
type Engine interface {
	// WhilePaused calls read while the containers of the volumes stand still. advice ends the error of a pause that reaches its limit.
	WhilePaused(ctx context.Context, names []string, limit time.Duration, advice string, read func(context.Context) error) error
	// Movable fails if a container runs with a volume, or a standalone one has it.
	Movable(names ...string) error
	// Promote makes a standby copy the volume v. One that is in the way gets another name.
	Promote(v volumes.Volume) error
	// Announce tells clients and the cluster of a volume that was added to the store.
	Announce(name string)
	// LeftBehind returns the paths at which the containers of some volumes have data in other volumes.
	LeftBehind(names []string) []string
	// RemoveMoved deletes movable volumes if check, during which no container starts with them, has no objection.
	RemoveMoved(names []string, check func() error) error
}

// Config is what New needs. All members are required.
type Config struct {
	Store  *volumes.Store
	Engine Engine
	// Reserve is the free space in bytes that a manager on this node needs.
	Reserve int64
	Logger  *slog.Logger
}

// Dial connects to a node, and to no other that has its address.
type Dial func(id, addr string) (_ volumepb.NodeStandbysClient, done func(), _ error)

// Server implements volumepb.NodeStandbysServer.
type Server struct {
	volumepb.UnimplementedNodeStandbysServer
	Config
	copies  copies
	counter *counter

	mu       sync.Mutex
	dial     Dial
	expected []*volumepb.Round // at most one for a name
	busy     map[string]*work  // by the name of a copy
	senders  []*sender
}

// work is what is being done with some copies.
type work struct {
	cancel func()
	done   chan struct{}
}

// New returns the server of a node.
func New(cfg Config) *Server {
	s := &Server{Config: cfg, copies: copies{cfg.Store, cfg.Reserve}, busy: map[string]*work{}}
	s.counter = &counter{store: cfg.Store, log: cfg.Logger, write: write}

	err := s.copies.journals(func(dir string, list []state) error {
		if list != nil {
			return nil
		}
		return os.RemoveAll(dir)
	})
	if err != nil {
		cfg.Logger.Warn("remove the journals of standby copies that were cut short", "err", err)
	}
	return s
}

// Join tells the server how to reach the nodes of its cluster. Call it before the server is offered.
func (s *Server) Join(dial Dial) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dial = dial
}

func namesOf(r *volumepb.Round) (names []string) {
	for _, v := range r.Volumes {
		names = append(names, v.Name)
	}
	return names
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// with calls f when nothing else is done with some copies. It ends the rounds that concern them: the leader has moved on.
func (s *Server) with(ctx context.Context, names []string, f func(context.Context) error) error {
	for _, name := range names {
		if err := volumes.CheckName(name); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	own := &work{cancel, make(chan struct{})}
	for other := s.take(names, own); other != nil; other = s.take(names, own) {
		other.cancel()
		select {
		case <-other.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, name := range names {
			delete(s.busy, name)
		}
		close(own.done)
	}()
	return f(ctx)
}

// take returns the work that is in the way, or nil.
func (s *Server) take(names []string, own *work) *work {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected = slices.DeleteFunc(s.expected, func(r *volumepb.Round) bool { return overlap(namesOf(r), names) })
	for _, name := range names {
		if other := s.busy[name]; other != nil {
			return other
		}
	}
	for _, name := range names {
		s.busy[name] = own
	}
	return nil
}

// Expect implements volumepb.NodeStandbysServer.
func (s *Server) Expect(ctx context.Context, r *volumepb.Round) (*volumepb.Done, error) {
	return &volumepb.Done{}, api.ToGRPC(s.with(ctx, namesOf(r), func(context.Context) error {
		had, err := s.copies.readStates(namesOf(r))
		if err != nil {
			return err
		}
		for i, v := range r.Volumes {
			own, _ := s.Store.Get(v.Name) // most have none
			for _, here := range []volumes.Volume{had[i].Volume, own} {
				if here.ID == v.Id && here.Generation > v.Generation {
					return errkind.Conflict("it has volume %s in generation %d, and was to get generation %d: the older one is not let overwrite it",
						v.Name, here.Generation, v.Generation)
				}
			}
		}
		// The leader has a copy of replaced data kept before it sends a round. But a leader with a restored state may not know of the copy.
		if overwritesReplacedData(r, had) {
			if _, err := s.keep(had); err != nil {
				return err
			}
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.expected = append(s.expected, r)
		return nil
	}))
}

// Seal implements volumepb.NodeStandbysServer.
func (s *Server) Seal(ctx context.Context, r *volumepb.Names) (*volumepb.Round, error) {
	sealed := &volumepb.Round{}
	return sealed, api.ToGRPC(s.with(ctx, r.Names, func(context.Context) error {
		list, err := s.copies.readStates(r.Names)
		for _, c := range list {
			if c.Time == 0 || c.Round != list[0].Round {
				return errkind.Precondition("its copy of volume %s is not whole", c.Name)
			}
			sealed.Id, sealed.Time = c.Round, c.Time
			sealed.Volumes = append(sealed.Volumes, &volumepb.Stamp{Name: c.Name, Id: c.ID, Generation: c.Generation})
		}
		return err
	}))
}

// Promote implements volumepb.NodeStandbysServer. It may be repeated.
func (s *Server) Promote(ctx context.Context, r *volumepb.Round) (*volumepb.Done, error) {
	return &volumepb.Done{}, api.ToGRPC(s.with(ctx, namesOf(r), func(context.Context) error {
		list, err := s.copies.readStates(namesOf(r))
		for i, c := range list {
			want := r.Volumes[i]
			if own, err := s.Store.Get(c.Name); err == nil && own.ID == want.Id && own.Generation >= want.Generation {
				continue
			}
			if c.Time == 0 || c.Round != r.Id {
				return errkind.Precondition("its copy of volume %s is not the snapshot that was chosen", c.Name)
			}
			c.ID, c.Generation = want.Id, want.Generation
			if err := s.Engine.Promote(c.Volume); err != nil {
				return err
			}
			err = errors.Join(err, os.Remove(filepath.Join(filepath.Dir(s.Store.Path(c.Name)), copyFile)))
			s.Logger.Info("a standby copy is the volume from here on", "volume", c.Name, "snapshot", time.Unix(0, c.Time).UTC())
		}
		return err
	}))
}

// Drop implements volumepb.NodeStandbysServer.
func (s *Server) Drop(ctx context.Context, r *volumepb.DropRequest) (*volumepb.Done, error) {
	return &volumepb.Done{}, api.ToGRPC(s.with(ctx, r.Names, func(context.Context) error {
		if err := s.keepIfAhead(r.Names, r.Counts); err != nil {
			return err
		}
		return s.copies.drop(r.Names)
	}))
}
