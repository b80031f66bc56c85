package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/agent/cluster/consent"
	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/volume"
)

// Config of an Agent.
type Config struct {
	// Who this node is, as managers and other nodes see it.
	NodeID       string
	Hostname     string
	UnderlayAddr string // address VXLAN packets go to
	Role         string // in which the node's part runs
	RPCAddr      string // host:port of the node-to-node listener
	// StateDir holds agent.journal: what managers said last, for a restart without them.
	StateDir string
	// Seeds are addresses of managers to begin with; later the managers' own list is used first.
	Seeds []string
	// Dial makes a connection of this session's own, which the agent closes. It should not wait for the connection to stand.
	Dial     func(ctx context.Context, addr string) (*grpc.ClientConn, error)
	Executor task.Executor
	Network  Network
	// OnNode, where set, is told this node's record (role, availability) whenever it may have changed. It must not block.
	OnNode func(*api.NodeRecord)
	// OnCredentials, where set, is told whom to trust and what to encrypt gossip with, at the begin of each session and when it changes. It
	// must not block.
	OnCredentials func(*api.Credentials)
	// TLS, where set, is what this node says of its certificate; call TLSChanged when it is another.
	TLS func() *api.NodeTLS
	// ProvesGeneration, where set, checks what a manager says of the cluster's generation.
	ProvesGeneration func(generation uint64, proof []byte) bool
	// OwnManager, set on managers, returns the generation of the state of this node's manager, and whether that knows a leader.
	OwnManager func() (generation uint64, led bool)
	// Addrs, where set, lists the node's addresses that a client on it may have. It is asked every now and then.
	Addrs func() []string
	// Crypt, where set, is what this node encrypts networks with; call CryptChanged when it is another.
	Crypt func() *api.NodeCrypt
	// Facts, where set, looks at what the managers are to know of this node's surroundings.
	Facts func(ctx context.Context) (*api.NodeFacts, error)
	// FactsChanged, where set, receives when Facts has news that cannot wait.
	FactsChanged <-chan struct{}
	// NewlySilent, where set, pings nodes through the tunnel. It reports whether none answers, and none has been silent for longer than age.
	NewlySilent func(ctx context.Context, nodes []uint32, age time.Duration) bool
	// LeaseStuck, where set, reports whether the lease of a volume has ended while its renewal waits for this machine.
	LeaseStuck func() bool
	// Conditions, where set, are reported to the leader.
	Conditions ConditionSource
	// OnRefused, where set, is told each time a manager says that this node is not part of the cluster. It must not block.
	OnRefused func(error)
	Log       *slog.Logger
}

func (c *Config) validate() error {
	switch {
	case c.NodeID == "":
		return errors.New("agent: no node id")
	case c.StateDir == "":
		return errors.New("agent: no state directory")
	case c.Dial == nil || c.Executor == nil || c.Network == nil:
		return errors.New("agent: Dial, Executor and Network are needed")
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// Agent is this node's side of the session with the managers.
type Agent struct {
	cfg    Config
	tasks  *task.Manager
	outbox *outbox
	tables *applier
	file   *journal
	tls    chan struct{} // capacity 1: Config.TLS says something else now
	crypt  chan struct{} // capacity 1: Config.Crypt says something else now
	going  func()        // closes leaving, once
	ask    chan struct{} // capacity 1: managers want to know the facts
	asked  atomic.Uint64 // the newest such request
	left   chan struct{} // closed when no session comes any more

	leaving chan struct{} // closed by Leave

	called chan struct{} // capacity 1: a manager called
	news   chan struct{} // capacity 1: there may be something to report of a recovery
	kept   keptTasks

	mu      sync.Mutex
	known   *knowledge
	callers []string // addresses of the managers that called last
	status  Status
	term    uint64    // highest of a leader that we had a session with
	termAt  time.Time // when that was heard last
	goodbye bool      // was said: no session follows

	gate       consent.Gate
	endSession context.CancelCauseFunc // of the session that stands

	spread      time.Duration // over which managers without a leader want all attempts to spread, as they said last; connect's alone
	lostManager string        // the address of the last session; only for the goroutine that connects
}

// Status tells how the session stands.
type Status struct {
	Connected bool
	Leader    string // address of the manager of the session, or of the last one
	SessionID string
	Since     time.Time // of being connected, or not
	Err       string    // why it is not connected
	Applied   map[string]uint64
	Failed    map[string]string // tables that could not be applied, with the reason

	// isRenewing says that the node has ended its last session itself, only to describe itself anew.
	isRenewing bool
}

// KnowsLeader reports whether requests may go to Leader.
func (s Status) KnowsLeader() bool { return s.Connected || s.isRenewing }

// New loads what managers said before the last end of the daemon. It starts nothing.
func New(cfg Config) (*Agent, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	a := &Agent{cfg: cfg, outbox: newOutbox(), known: newKnowledge(), tls: make(chan struct{}, 1), crypt: make(chan struct{}, 1), ask: make(chan struct{}, 1), called: make(chan struct{}, 1), left: make(chan struct{}), leaving: make(chan struct{})}
	a.going = sync.OnceFunc(func() { close(a.leaving) })
	a.tables = newApplier(cfg.Network, a.currentTables, cfg.Log)
	err := a.kept.open(filepath.Join(cfg.StateDir, "recovery.json"), cfg.Executor, cfg.Log)
	if err != nil {
		return nil, fmt.Errorf("agent: %w", err)
	}
	a.gate.Refused, a.news = a.kept.current().Refused, make(chan struct{}, 1)
	a.tasks = task.New(task.Config{Executor: gatedExecutor{&a.kept, a.tables, cfg.NewlySilent}, Report: a.report, Dependency: a.dependency, Log: cfg.Log})
	file, err := openJournal(filepath.Join(cfg.StateDir, journalFile), a.known.replayer(cfg.Log))
	if err != nil {
		return nil, fmt.Errorf("agent: %w", err)
	}
	a.file = file
	return a, nil
}

// Run applies what is known, runs the tasks, and keeps a session with the leader until ctx ends. Containers outlive it.
func (a *Agent) Run(ctx context.Context) error {
	defer a.file.close()
	a.mu.Lock()
	a.status.Since = time.Now()
	assignments, networks := a.known.assigned()
	reports := maps.Clone(a.known.reports)
	a.mu.Unlock()
	if len(assignments) > 0 {
		a.rankForOOM(assignments)
		a.tasks.Set(task.Set{Assignments: assignments, Networks: networks, Known: reports})
	}
	a.tables.poke() // the data plane first: it must work without managers
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.tables.run(ctx) })
	g.Go(func() error { return a.tasks.Run(ctx) })
	g.Go(func() error { return a.connect(ctx) })
	g.Go(func() error { return a.tellRecovery(ctx) })
	return g.Wait()
}

// Leave tells the managers that this node leaves the cluster, so that it is down for them at once. It returns when they ended the session;
// there is none any more after that. Without a session it waits for one until ctx ends.
func (a *Agent) Leave(ctx context.Context) error {
	a.going()
	select {
	case <-a.left:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("say goodbye to the managers: %w", context.Cause(ctx))
	}
}

// Retire stops the tasks of a machine that shuts down, but for CSI drivers: volumes may need them to the end.
func (a *Agent) Retire(ctx context.Context) {
	a.tasks.Retire(ctx, func(t *api.Assignment) bool {
		var spec swarm.TaskSpec
		return json.Unmarshal(t.SpecJson, &spec) == nil && volume.DriverOf(spec.ContainerSpec).Name != ""
	})
}

// Status returns how the session and the tables stand.
func (a *Agent) Status() Status {
	a.mu.Lock()
	s := a.status
	a.mu.Unlock()
	s.Applied, s.Failed = a.tables.state()
	return s
}

// dependency is a secret or config that the managers sent for a task here; nil before they did.
func (a *Agent) dependency(id string) *api.DependencyRecord {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.dependencies[id]
}

// Managers returns the managers as last heard.
func (a *Agent) Managers() []*api.ManagerPeer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.managers
}

// Assignments returns what the managers want of this node, as last heard. They are immutable.
func (a *Agent) Assignments() []*api.Assignment {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.known.assignments))
}

// Reports returns what is known of each task that is assigned to this node.
func (a *Agent) Reports() []*api.TaskReport { return a.tasks.Reports() }

// Stopping is task.Manager.Stopping. A task that is kept after a recovery is not assigned, even if a new one has its id.
func (a *Agent) Stopping(task string) (stopping, assigned bool) {
	if a.Kept(task) {
		return false, false
	}
	return a.tasks.Stopping(task)
}

// report takes a task's report: to the managers at once, to the journal where a restart must not forget it.
func (a *Agent) report(r *api.TaskReport) {
	a.checkAfterFailure(r)
	if api.TaskState(r.State) >= api.TaskRunning {
		a.file.write(func() ([]frame, bool) {
			a.mu.Lock()
			defer a.mu.Unlock()
			if a.known.assignments[r.TaskId] == nil {
				return nil, false
			}
			a.known.reports[r.TaskId] = r
			return []frame{{kind: frameReports, msg: &api.StatusBatch{Reports: []*api.TaskReport{r}}}}, true
		}, a.everything, a.cfg.Log)
	}
	a.outbox.add(r)
}

// receive takes one message of the managers: merged, written down, then acted upon.
func (a *Agent) receive(m *api.ManagerMessage) error {
	var err error
	a.file.write(func() ([]frame, bool) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if err = a.known.merge(m); err != nil {
			return nil, false
		}
		return []frame{{kind: frameManager, msg: m}}, m.GetHeartbeat() == nil && m.GetDependencies() == nil && m.GetCredentials() == nil && m.GetFacts() == nil
	}, a.everything, a.cfg.Log)
	if err != nil {
		return err
	}
	switch k := m.Kind.(type) {
	case *api.ManagerMessage_Welcome:
		if a.cfg.OnNode != nil && k.Welcome.Node != nil {
			a.cfg.OnNode(k.Welcome.Node)
		}
		a.tables.poke()
	case *api.ManagerMessage_Assignments:
		a.assign(k.Assignments)
	case *api.ManagerMessage_Dependencies:
		if r, ok := a.cfg.Executor.(task.Rotator); ok {
			r.SecretsChanged()
		}
	case *api.ManagerMessage_Table:
		a.tables.poke()
	case *api.ManagerMessage_Facts:
		a.askFacts(k.Facts.Sequence)
	case *api.ManagerMessage_Credentials:
		if a.cfg.OnCredentials != nil {
			a.cfg.OnCredentials(k.Credentials)
		}
	}
	return nil
}

// TLSChanged has the managers told what Config.TLS says now.
func (a *Agent) TLSChanged() {
	wake(a.tls)
}

// CryptChanged has the managers told what Config.Crypt says now.
func (a *Agent) CryptChanged() {
	wake(a.crypt)
}

func (a *Agent) nodeCrypt() *api.NodeCrypt {
	if a.cfg.Crypt == nil {
		return nil
	}
	return a.cfg.Crypt()
}

func (a *Agent) nodeTLS() *api.NodeTLS {
	if a.cfg.TLS == nil {
		return nil
	}
	return a.cfg.TLS()
}

func (a *Agent) assign(u *api.AssignmentUpdate) {
	if u.More {
		return // the rest of a full set is on its way
	}
	a.mu.Lock()
	set := a.known.merged
	_, networks := a.known.assigned()
	a.mu.Unlock()

	a.rankForOOM(set)
	if u.Full {
		a.tasks.Set(task.Set{Assignments: set, Networks: networks, Confirmed: true, Abandon: a.kept.decide(set)})
		wake(a.news)
		return
	}
	a.tasks.Update(set, u.Removed, networks)
}

// rankForOOM must come before new tasks start, so that their first process has its OOM score.
func (a *Agent) rankForOOM(assignments []*api.Assignment) {
	ranker, ok := a.cfg.Executor.(task.OOMRanker)
	if !ok {
		return
	}
	for _, assignment := range assignments {
		if api.TaskState(assignment.Desired) < api.TaskRemove {
			ranker.RankForOOM(assignment)
		}
	}
}

// everything is the whole knowledge as frames, for a journal that has grown.
func (a *Agent) everything() []frame {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.frames()
}

func (a *Agent) currentTables() (Tables, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known.tables()
}
