// Package control serves users: it checks what they wish, writes it as specs into the store, and shows the store's objects as Docker's.
//
// A wish that cannot be carried out is refused here, whole, with the object, the cause and the fix in the error; what is not built yet is
// refused by name and never silently dropped. Updates carry the version they were based on. Reads and writes run on the leader; a read
// sees everything that was acknowledged before it began. It writes specs and nothing else: what follows from them is the controllers'
// business. Who uses it: package manager registers it; any manager's API socket calls it through package forward.
package control

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/auth/ca"
	"skein/manager/control/check"
	"skein/manager/dispatcher"
	"skein/manager/headroom"
	"skein/manager/images/login"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// writeTimeout bounds how long a write waits for a majority of the managers.
const writeTimeout = 20 * time.Second

// Store is what control needs of the store.
type Store interface {
	View(func(store.ReadTx)) error
	Update(context.Context, func(store.WriteTx) error) (uint64, error)
}

// Managers is what control must know of the group of managers.
type Managers interface {
	// Linearize returns when reads of the local store see everything that was acknowledged before the call.
	Linearize(ctx context.Context) error
	// ManagerStatus tells of a node whether it is a member of the Raft group, whether it leads, and whether it is reachable.
	ManagerStatus(nodeID string) (member, leader, reachable bool)
	// RemoveManager takes a node out of the Raft group.
	RemoveManager(ctx context.Context, nodeID string) error
}

// Observer is what the dispatcher of the current term knows beyond the log.
type Observer interface {
	// SoftState is the newest report about a task, nil if the log has it already.
	SoftState(taskID string) *api.TaskReport
	// LastHold is when new connections to a service last had to wait.
	LastHold(serviceID string) dispatcher.HeldConnections
	// NetStatus tells which node applied which version of which table.
	NetStatus(ctx context.Context) (*api.NetStatusReply, error)
	// NetCheck has nodes compare their kernels with the record, and mend them.
	NetCheck(ctx context.Context, req *api.NetCheckRequest) (*api.NetCheckReply, error)
	// Facts tells what nodes see of their surroundings: with fresh, as it is now.
	Facts(ctx context.Context, fresh bool) ([]dispatcher.NodeFacts, error)
}

// Config of a Server. Store and Managers are required.
type Config struct {
	Store    Store
	Managers Managers
	// Observer returns the current dispatcher, nil if there is none. May be nil.
	Observer func() Observer
	// Authority works out what a change of the cluster's certificate authority means; nil: one that shows no certificate to external ones.
	Authority *ca.Server
	// Reaches reports whether a node answers at the address that it advertises. May be nil.
	Reaches func(context.Context, *store.Node) bool
	// Checks refuse specs that later parts cannot carry out: modes, placement.
	Checks []func(*swarm.ServiceSpec) error
	// CheckReturn refuses a rollback by hand whose images are gone: see images.Server.CheckReturn. May be nil.
	CheckReturn func(ctx context.Context, current, earlier *swarm.ServiceSpec, auth []byte) error
	// CallerChecksServers is for a plan, which calls volumes.CheckServers for its whole stack: one service may hand a database to another.
	CallerChecksServers bool
	// AskForAddedFiles asks the nodes before a scale-up. It is nil for a plan, whose gate does that.
	AskForAddedFiles func(context.Context, []volumes.FilesQuestion) volumes.AddedFiles
	// Clouds gets credentials for registries that take only short-lived ones; nil: for none.
	Clouds *login.Client
	// Headroom measures what the nodes have left. May be nil.
	Headroom *headroom.Meter
	Now      func() time.Time
	Logger   *slog.Logger
}

// Server implements api.ControlServer.
type Server struct {
	api.UnimplementedControlServer
	cfg   Config
	log   *slog.Logger
	judge UpdateJudge // may be nil
	roles sync.Mutex  // held while a node's record, and with it its role, is changed
}

// New returns the service.
func New(cfg Config) *Server {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Authority == nil {
		cfg.Authority = ca.NewServer(cfg.Store, cfg.Logger, cfg.Now)
	}
	return &Server{cfg: cfg, log: cfg.Logger.With("component", "control")}
}

// read runs f on a view that has everything acknowledged so far.
func (s *Server) read(ctx context.Context, f func(store.ReadTx) error) error {
	if err := s.cfg.Managers.Linearize(ctx); err != nil {
		return err
	}
	var err error
	undecodable := s.cfg.Store.View(func(tx store.ReadTx) { err = f(tx) })
	return cmp.Or(undecodable, err)
}

// get answers with the object that find returns from such a view.
func (s *Server) get(ctx context.Context, find func(store.ReadTx) (any, error)) (*api.Object, error) {
	var found any
	err := s.read(ctx, func(tx store.ReadTx) (err error) {
		found, err = find(tx)
		return err
	})
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(found)
	if err != nil {
		return nil, err
	}
	return &api.Object{Json: b}, nil
}

// list answers with the page that fill makes from such a view.
func (s *Server) list(ctx context.Context, pageBytes uint32, fill func(store.ReadTx, *page) error) (*api.Objects, error) {
	p := newPage(pageBytes)
	if err := s.read(ctx, func(tx store.ReadTx) error { return fill(tx, p) }); err != nil {
		return nil, err
	}
	return p.out, nil
}

// write proposes what f adds. It sees everything acknowledged so far, too: "not found" must be true.
func (s *Server) write(ctx context.Context, f func(store.WriteTx) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := s.cfg.Managers.Linearize(ctx); err != nil {
		return api.NotDone(err)
	}
	return store.Repeat(ctx, check.Overtaken, func() error {
		_, err := s.cfg.Store.Update(ctx, f)
		return err
	})
}

// writeRetrying is write for a change that the caller has not based on a version, so that no other write need fail it.
func (s *Server) writeRetrying(ctx context.Context, f func(store.WriteTx) error) error {
	isStale := func(err error) bool { return reason.Is(err, reason.OutOfSequence) }
	return store.Repeat(ctx, isStale, func() error { return s.write(ctx, f) })
}

func (s *Server) observer() Observer {
	if s.cfg.Observer == nil {
		return nil
	}
	return s.cfg.Observer()
}

// checkVersion refuses an update that was based on another version than the current one; docker's clients know the text.
func checkVersion(what string, got, want uint64) error {
	if got != want {
		err := errkind.Conflict("update out of sequence: %s has version %d by now, the update was made for %d: inspect it and update again", what, want, got)
		return reason.OutOfSequence.Mark(err)
	}
	return nil
}
