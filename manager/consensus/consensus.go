// Package consensus replicates the store's entries among the managers with Raft, on disk.
//
// It guarantees: an acknowledged entry is on the disks of a majority; every manager applies the same entries in the same order; a
// failed write or fsync of the log, a damaged log entry, or an entry of a newer version of Skein ends the process (through Config.Fatal)
// before anything is acknowledged on top of it. It must not look into entries: the store does. Nothing here reads the wall clock but
// the time a leader puts into an entry. Used by manager.
package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"skein/manager/api"
	"skein/manager/api/metric"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Exit codes for Config.Fatal.
const (
	// ExitStuck: this manager leads, but Raft will take no write until it is started again.
	ExitStuck = 70
	// ExitStorage: the raft log could not be written, synced or read back as it was written.
	ExitStorage = 74
	// ExitTooOld: an entry or snapshot needs a newer version of Skein.
	ExitTooOld = 76
)

// DefaultReserve is kept free on the disk of the raft log, twice: as a file and as free space.
const DefaultReserve = 64 << 20

// Config says where a manager's log is and how it reaches the others.
type Config struct {
	NodeID    string
	Dir       string           // of the log, snapshots and reserve; made when missing
	Stream    raft.StreamLayer // listens for and dials the other managers; closed with the Node
	Advertise string           // host:port the others dial
	Logger    *slog.Logger
	Store     *store.Store // empty: its content comes from the log
	// Fatal must end the process. It is called when going on would break a guarantee; nothing is acknowledged afterwards.
	Fatal func(exitCode int, err error)

	// Cipher encrypts entries and snapshots on the disk; nil: they are plain. What is there is read in either case.
	Cipher Cipher

	// Conditions are those of this node; nil: it never has any.
	Conditions Conditions
	// AskLogHealth returns the LogHealth of another manager; nil: this one never steps down for its disk.
	AskLogHealth func(context.Context, Peer) api.LogHealth_State
	// DiskFault lets tests play a bad disk. It is called before each write of the log, and may block or fail it.
	DiskFault func() error

	// The rest has defaults.
	Reserve           int64                 // bytes; below zero: none
	FreeSpace         func() (int64, error) // bytes free on the log's disk; the default asks the file system
	Timing            Timing
	SnapshotThreshold uint64 // entries after which a snapshot is taken
	SnapshotBytes     int64  // bytes of entries after which one is taken, too; as many as the last snapshot has, if that is larger
	TrailingLogs      uint64 // entries kept behind a snapshot for managers that lag
}

// Cipher encrypts and decrypts. Both sides say the same of what the data is (bound), so that nothing can be put in another's place.
type Cipher interface {
	Seal(plain, bound []byte) []byte
	Unseal(sealed, bound []byte) ([]byte, error)
}

// Timing of elections. See DESIGN.md for what the defaults are measured against.
type Timing struct {
	Heartbeat time.Duration // without a word from the leader: start an election
	Election  time.Duration
	Lease     time.Duration // without a word from a majority: step down; at most Heartbeat
	Commit    time.Duration // idle followers hear of commits at least this often
	RPC       time.Duration // one round trip to another manager
}

func (c *Config) fill() error {
	switch {
	case c.NodeID == "" || c.Dir == "" || c.Stream == nil || c.Advertise == "" || c.Store == nil || c.Fatal == nil:
		return errors.New("consensus: NodeID, Dir, Stream, Advertise, Store and Fatal are required")
	case c.Logger == nil:
		c.Logger = slog.Default()
	}
	if c.Conditions == nil {
		c.Conditions = noConditions{}
	}
	c.Reserve = cmp.Or(c.Reserve, DefaultReserve)
	if c.FreeSpace == nil {
		c.FreeSpace = func() (int64, error) { return freeSpace(c.Dir) }
	}
	if c.Timing == (Timing{}) {
		c.Timing = Timing{Heartbeat: 800 * time.Millisecond, Election: 800 * time.Millisecond, Lease: 750 * time.Millisecond,
			Commit: 25 * time.Millisecond, RPC: 5 * time.Second}
	}
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 8192)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, minGrowth)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 4096)
	c.Logger = c.Logger.With("component", "consensus")
	return nil
}

// Node is this manager's part in the Raft group.
type Node struct {
	cfg       Config
	log       *slog.Logger
	raft      *raft.Raft
	transport *raft.NetworkTransport
	beats     heartbeatGate
	logs      *logStore
	snaps     *snapshots
	progress  *progress
	reserve   *reserve
	queue     *queue
	growth    *growth
	leaders   *leadership
	writes    metric.Histogram
	stalls    stalls
	pulseNow  chan struct{} // ends the rest of pulseLoop
	contacts  contacts
	preVotes  contacts // who has answered this manager as a candidate

	withdrawal    *withdrawal
	received      chan raft.RPC      // what passToRaft lets through
	trialSlot     chan struct{}      // full while a trial write is under way
	noSuccessorAt time.Time          // when handOver last found no manager with room
	endReviews    context.CancelFunc // ends stepDownLoop
	started       chan struct{}      // closed when the field raft is set; Raft uses the transport before that

	notify chan bool     // from raft
	closed chan struct{} // closed first of all by Close
	ended  chan struct{} // closed when raft has ended
	reload sync.Mutex    // held from reading raft's configuration to replacing it
	ticks  ticks         // guarded by reload
	once   sync.Once
	wg     sync.WaitGroup
}

// Open opens or creates the log in Dir and takes part in the group it knows. A new log belongs to no group: call Bootstrap, or have
// the leader's AddVoter called. The node is the store's proposer from now on.
func Open(cfg Config) (*Node, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	if err := os.Chmod(cfg.Dir, 0o700); err != nil { // the log holds the cluster's keys
		return nil, fmt.Errorf("open raft log: %w", err)
	}
	n := &Node{cfg: cfg, log: cfg.Logger, notify: make(chan bool, 16), closed: make(chan struct{}), ended: make(chan struct{})}
	n.stalls.due = make(chan struct{}, 1)
	n.contacts.byManager = map[string]contact{}
	n.preVotes.byManager = map[string]contact{}
	n.withdrawal = newWithdrawal()
	n.received = make(chan raft.RPC)
	n.trialSlot = make(chan struct{}, 1)
	n.started = make(chan struct{})
	n.progress = newProgress()
	n.growth = newGrowth(cfg.SnapshotBytes)
	n.reserve = newReserve(cfg, n.log)
	var err error
	if n.logs, err = openLogStore(filepath.Join(cfg.Dir, "raft.db"), n.progress, n.reserve, cfg.Cipher, n.die); err != nil {
		return nil, err
	}
	if cfg.DiskFault != nil {
		n.logs.fault.Store(&cfg.DiskFault)
	}
	if err := n.start(); err != nil {
		return nil, errors.Join(err, n.logs.Close())
	}
	n.cfg.Store.SetProposer(n)
	return n, nil
}

func (n *Node) start() error {
	logger := newLogger(n.log)
	files, err := raft.NewFileSnapshotStoreWithLogger(n.cfg.Dir, minSnapshots, logger)
	if err != nil {
		return fmt.Errorf("open raft snapshots in %s: %w", n.cfg.Dir, err)
	}
	n.snaps = &snapshots{files: files, cipher: n.cfg.Cipher, writer: n.snapshotFiles}
	cache, err := raft.NewLogCache(512, n.logs)
	if err != nil {
		return fmt.Errorf("open raft log: %w", err)
	}
	n.transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: advertised{patientStreams{n.cfg.Stream, n.cfg.Timing.RPC}, n.cfg.Advertise}, MaxPool: 3, Timeout: n.cfg.Timing.RPC, Logger: logger, MsgpackUseNewTimeFormat: true,
	})
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(n.cfg.NodeID)
	conf.HeartbeatTimeout, conf.ElectionTimeout = n.cfg.Timing.Heartbeat, n.cfg.Timing.Election
	conf.LeaderLeaseTimeout, conf.CommitTimeout = n.cfg.Timing.Lease, n.cfg.Timing.Commit
	conf.MaxAppendEntries = 64
	conf.BatchApplyCh = true
	conf.SnapshotThreshold, conf.TrailingLogs = n.cfg.SnapshotThreshold, n.cfg.TrailingLogs
	conf.SnapshotInterval = 30 * time.Second
	conf.NotifyCh = n.notify
	conf.Logger = logger
	conf.NoLegacyTelemetry = true
	n.raft, err = n.newRaft(conf, cache)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft in %s: %w", n.cfg.Dir, err), n.transport.Close())
	}
	close(n.started)
	n.queue = newQueue()
	n.leaders = newLeadership()
	n.stalls.look(time.Now())
	n.pulseNow = make(chan struct{}, 1)
	n.wg.Go(n.snapshotLoop)
	n.wg.Go(n.stallLoop)
	n.wg.Go(n.proposeLoop)
	n.wg.Go(n.leaderLoop)
	n.wg.Go(n.pulseLoop)
	n.wg.Go(n.receiveLoop)
	ctx, cancel := context.WithCancel(context.Background())
	n.endReviews = cancel
	n.wg.Go(func() { n.stepDownLoop(ctx) })
	return nil
}

// newRaft restores the newest snapshot that can be read, and starts Raft.
func (n *Node) newRaft(conf *raft.Config, logs raft.LogStore) (_ *raft.Raft, err error) {
	// Raft panics if the log does not continue that snapshot. It has started no goroutine by then.
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}

		failure, isError := cause.(error)
		if !isError || !errors.Is(failure, raft.ErrLogNotFound) {
			panic(cause)
		}
		err = fmt.Errorf("the newest snapshot in %s is damaged or missing, and the log no longer has its entries", filepath.Join(n.cfg.Dir, "snapshots"))
	}()

	return raft.NewRaft(conf, &machine{n}, logs, gatedTerms{n.logs, &n.beats}, n.snaps, quietTransport{n.transport, n})
}

// Close leaves the group for now: the node stays a member. It waits for everything it started.
func (n *Node) Close() error {
	var err error
	n.once.Do(func() {
		close(n.closed)
		n.endReviews()
		n.cfg.Store.SetProposer(nil)
		n.beats.close()
		err = n.raft.Shutdown().Error()
		close(n.ended)
		n.wg.Wait()
		err = errors.Join(err, n.transport.Close(), n.logs.Close())
	})
	return err
}

// die reports a fatal condition and, where Fatal returns (in tests), keeps the caller from going on until Close.
func (n *Node) die(code int, err error) {
	n.log.Error("the process must end", "err", err, "exit_code", code)
	n.cfg.Fatal(code, err)
	<-n.closed
}

// mapError gives raft's errors a kind and the reader a cause.
func (n *Node) mapError(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return n.notLeader(doing)
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return errkind.Unavailable("%s: this manager lost the leadership meanwhile; whether it was done is unknown: look, then try again", doing)
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errkind.Unavailable("%s: the leadership is being handed to another manager: try again", doing)
	case errors.Is(err, raft.ErrRaftShutdown):
		return errkind.Unavailable("%s: this manager is stopping", doing)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return errkind.Unavailable("%s: this manager is overloaded: try again", doing)
	}
	return fmt.Errorf("%s: %w", doing, err)
}

func (n *Node) notLeader(doing string) error {
	if leader := n.leader(); leader.Addr != "" && leader.ID != n.cfg.NodeID {
		return errkind.Unavailable("%s: this manager is not the leader; the leader is %s at %s", doing, leader.ID, leader.Addr)
	}
	return reason.NoLeader.Mark(errkind.Unavailable("%s: the cluster has no leader: a majority of its managers must be up and reach each other", doing))
}

// wait waits for a future of raft, at most as long as ctx.
func wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // raft answers every future, at the latest when it is shut down
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
