// Package dispatcher is the managers' side of the agents' sessions. It lives on the leader, one value per term.
//
// What it does: it registers nodes and notices when they are gone (the lease is the truth; a hint of memberlist only makes it look
// at once); sends each node its assignments and the endpoint tables it needs, first in full, then what changed; takes reports in
// and writes those worth keeping to the store; and computes drains: a task may be stopped once every live node acknowledged a table
// without it in rotation.
//
// Guarantees: assignments and tables follow from the store and from where tasks listen; tables carry the store's version they were computed from, so
// that versions of one leader mean the same to the next; a slow session is ended, never waited for; nothing is kept that a new
// leader cannot compute again or agents cannot tell again. Must not: decide which tasks exist, know kernels. One goroutine (Run) owns
// all state; others hand it functions. Used by package manager; agents are its only clients.
package dispatcher

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/dependson"
	"skein/runtime/errkind"
)

// Times and bounds of sessions. A lease of four beats tells a pause of the collector from a dead node.
const (
	heartbeat = time.Second
	lease     = 4 * time.Second
	// grace is how long a new leader waits for nodes it has not heard of yet: they look for it once a second or faster.
	grace = 5 * time.Second
	// Thousands of nodes take longer: as long as one that was not heard of yet came back within herdPause, the others may be on their way,
	// too, up to herdBound after the term began.
	herdPause  = 2 * time.Second
	herdShare  = 250 * time.Millisecond // of each node in that pause: the more there are, the slower the slowest is
	herdBound  = 45 * time.Second
	helloBound = 5 * time.Second
	// gather is the least time between two rounds of updates: a burst of reports becomes one table version. A round that had much to do is
	// followed by a pause of its own length or of what sending costs, up to the limit, so that under load each message carries more. A round
	// that comes late says that this process has no time: the pause becomes a multiple of that, up to its own limit.
	gather      = 10 * time.Millisecond
	messageCost = 200 * time.Microsecond
	gatherLimit = 250 * time.Millisecond
	lateFactor  = 4
	lateLimit   = time.Second
	// tellBound and greetsBound are how many nodes are sent changes, and everything, in one round: a burst to thousands would come before
	// everything else that this process has to do, and before its word to the other managers.
	tellBound   = 256
	greetsBound = 64
	callsBound  = 1024 // functions waiting for Run; agents wait behind them
	pingTimeout = 700 * time.Millisecond
	pingTries   = 2
	pingPause   = 100 * time.Millisecond
	maxProbes   = 64 // at the same time
)

// Config of a Dispatcher.
type Config struct {
	Store *store.Store
	// NodeID is this manager's node, the leader.
	NodeID string
	// Term is this term of the leader's: agents refuse older ones.
	Term uint64
	// Identify returns the node that a session's certificate names.
	Identify func(ctx context.Context) (nodeID string, err error)
	// Dial reaches a node's api.Agent service, for probes. The connection is closed after use.
	Dial func(ctx context.Context, nodeID, addr string) (*grpc.ClientConn, error)
	// Prove signs the cluster's generation; may be nil.
	Prove func(*store.Cluster) []byte
	// TakeBack makes a record of a node that api.MayReturn; may be nil.
	TakeBack func(ctx context.Context, nodeID string, h *api.Hello) error
	// Waits reports whether a node runs and is about to follow this recovered cluster; may be nil.
	Waits func(nodeID string) bool
	Log   *slog.Logger
}

// errTermEnded ends sessions of a leader that is none any more.
var errTermEnded = errkind.Precondition("this manager is not the leader any more")

// Dispatcher serves agents during one term.
type Dispatcher struct {
	cfg       Config
	writer    *writer
	soft      *softStates
	lastHolds sync.Map // HeldConnections by service id
	calls     chan func()
	done      chan struct{} // closed when Run ends
	probes    chan struct{} // tokens
	netChecks chan struct{} // tokens
	wg        sync.WaitGroup
	watcher   *store.Watcher

	// All below belongs to Run.
	ctx          context.Context
	nodes        map[string]*node
	tasks        map[string]*taskEntry
	attached     map[string]*attachedEntry // containers that are no tasks
	spread       *spread
	listeners    *listeners
	dirty        dirty
	greets       []*node // with sessions that wait for everything
	creds        *credentials
	wheel        *wheel
	began        time.Time // of the term
	came         time.Time // when a node began its first session of the term
	pathsAt      time.Time // when nodes' paths were looked at last
	turned       time.Time // of the wheel
	turn         *time.Ticker
	starved      starvation
	caution      caution
	logDriver    *swarm.Driver // of tasks whose service names none
	drainTimeout int64         // of services that say nothing; see drainTimeoutOf
	routesOff    bool          // on nodes that say nothing
	mostAreUnfit bool          // see Widespread
	inRotation   struct {      // which services have a task in rotation, as far as it was asked for at a version of the store
		version  uint64
		services map[string]bool
	}
	firstStarts  firstStartPeriods
	firstReports firstReports
	ends         *orchestrator.EndRules // as of endsAt
	endsStale    bool
	endsAt       time.Time
	heldSaid     time.Time           // when many silent nodes were logged
	heldReturned time.Time           // when a node that was held back last began a session
	managers     *api.ManagerMessage // encoded list; nil: it changed
	managersSize int
	templates    map[templateKey]*template
	graphs       map[string]dependson.Graph // by stack
	queries      []*factsQuery
	asked        uint64 // the last query's sequence
	mtu          uint32 // what networks were compared with last, at mtuAt
	mtuAt        time.Time
	mtuBusy      bool             // their records are on the way
	switchAt     <-chan time.Time // when a switch of encryption is looked at
	switchBegan  time.Time
	flushAt      *time.Timer
	gatheredAt   <-chan time.Time // when the changes that tables have gathered are due
	told         int              // nodes that the round sent something
	flushed      time.Time        // when the last round ended
	pause        time.Duration    // before the next one
	due          time.Time        // when flushAt is to fire
}

// New returns a dispatcher that does nothing before Run.
func New(cfg Config) *Dispatcher {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Dispatcher{
		cfg: cfg, writer: newWriter(cfg.Store, cfg.Log), soft: newSoftStates(),
		calls: make(chan func(), callsBound), done: make(chan struct{}), probes: make(chan struct{}, maxProbes), netChecks: make(chan struct{}, netCheckCalls),
		nodes: map[string]*node{}, tasks: map[string]*taskEntry{}, attached: map[string]*attachedEntry{}, spread: newSpread(), templates: map[templateKey]*template{}, caution: cautionOf(nil),
		creds: &credentials{asked: map[string]time.Time{}}, ends: orchestrator.NewEndRules(), listeners: newListeners(),
	}
}

// Run serves until ctx, the term, ends; then all sessions end and their agents look for the next leader.
func (d *Dispatcher) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.ctx = ctx
	d.watcher = d.cfg.Store.Watch()
	defer d.watcher.Close()
	d.flushAt = time.NewTimer(0)
	defer d.flushAt.Stop()
	d.began = time.Now()
	d.due, d.starved.due = d.began, d.began.Add(wheelStep)
	d.turned, d.wheel = d.began, &wheel{began: d.began}
	d.turn = time.NewTicker(wheelStep)
	defer d.turn.Stop()
	d.wg.Go(func() { d.writer.run(ctx) })
	d.dirty.all = true
	d.flush()
	d.awaitFirstReports()
	d.loop(ctx)
	close(d.done)
	d.creds.stop()
	for _, n := range d.nodes {
		if n.session != nil {
			n.session.end(errTermEnded)
		}
	}
	cancel()
	d.wg.Wait()
	return ctx.Err()
}

func (d *Dispatcher) loop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-d.calls:
			f()
		case <-d.watcher.C():
			d.schedule()
		case <-d.flushAt.C:
			d.flush()
		case <-d.gatheredAt:
			d.dirty.gathered = true
			d.schedule()
		case <-d.switchAt:
			d.advanceSwitch()
		case <-d.turn.C:
			d.expire()
			d.notePaths(time.Now())
		}
	}
}

// schedule sees to it that a round of updates comes: at once, unless there was one just now.
func (d *Dispatcher) schedule() {
	wait := max(0, d.pause-time.Since(d.flushed))
	if !d.due.After(d.flushed) { // else it was due before, and is late if that is over
		d.due = time.Now().Add(wait)
	}
	d.flushAt.Reset(wait)
}

// do has Run execute f. It waits for a place in the queue, not for f.
func (d *Dispatcher) do(ctx context.Context, f func()) error {
	select {
	case <-d.done:
		return errTermEnded
	default:
	}
	select {
	case d.calls <- f:
		return nil
	case <-d.done:
		return errTermEnded
	case <-ctx.Done():
		return ctx.Err()
	}
}

// call has Run execute f and waits for it.
func (d *Dispatcher) call(ctx context.Context, f func()) error {
	ran := make(chan struct{})
	if err := d.do(ctx, func() { f(); close(ran) }); err != nil {
		return err
	}
	select {
	case <-ran:
		return nil
	case <-d.done:
		return errTermEnded
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Hint tells that a node may be dead (memberlist suspects it): it is probed at once. Only the probe or the lease decides. It never
// blocks: a hint that finds the queue full is dropped, the lease ends all the same.
func (d *Dispatcher) Hint(nodeID string) {
	select {
	case d.calls <- func() { d.probe(nodeID) }:
	default:
	}
}

// SoftState returns the newest report of a task that is not worth a log entry; nil when the store knows as much.
func (d *Dispatcher) SoftState(taskID string) *api.TaskReport { return d.soft.get(taskID) }
