// Package lease bounds for how long a node that nobody hears from may write to a volume. A Keeper renews this node's leases and has the
// supervisor end the containers of one that runs out. A Witness renews those of other nodes while they reach no leader. The design is in
// manager/feature/data.
package lease

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// The duration of a lease is divided by these.
const (
	// marginShare gives how much earlier a lease ends here than the leader assumes, because clocks drift and a kill takes time.
	marginShare = 5
	// timeoutShare gives the timeout of one call to the leader or a witness.
	timeoutShare = 5
	// pauseShare gives the pause between two renewals.
	pauseShare = 10
)

// notifiedTimeout bounds the question of a node that has no lease yet.
const notifiedTimeout = 10 * time.Second

// Machine is a node's containers and its clock.
type Machine interface {
	// Uptime never goes back, and goes on while the machine sleeps.
	Uptime() time.Duration
	// Writers returns the names of the volumes of each container that runs or is about to, by its id.
	Writers() map[string][]string
	// EndAt has a container killed at an uptime, daemon or no daemon; 0: never. One that does not run is no error.
	EndAt(ctx context.Context, container string, uptime time.Duration) error
}

// File keeps a list across restarts.
type File interface {
	Load() (*volumepb.LeaseList, error)
	Save(*volumepb.LeaseList) error
}

// Cluster is what a node knows of its cluster.
type Cluster struct {
	NodeID string
	Leader func() (_ volumepb.LeasesClient, done func(), _ error)
	// Node connects to a node, and to no other that has its address.
	Node func(id, addr string) (_ volumepb.NodeLeasesClient, done func(), _ error)
}

// Keeper has the leases of one node. Its methods are safe for concurrent use.
type Keeper struct {
	machine Machine
	file    File
	log     *slog.Logger
	turn    chan struct{} // held from a question until its answer is carried out
	changed chan struct{} // capacity 1

	mu      sync.Mutex // also held while the supervisor is told, so that it hears of changes in their order
	cluster *Cluster
	leases  []*volumepb.Lease
	until   map[string]time.Duration // uptimes, by volume; none: not renewed since the daemon started
	lifted  map[string]bool          // volumes whose containers may still have an end
	disks   map[string]*disk         // by volume
	settled bool                     // the file has the leases, and the supervisor their ends

	stuckAt atomic.Int64 // the uptime at which the renewal under way has outlasted a lease; 0: there is none
}

// NewKeeper returns a keeper with the leases that its file has.
func NewKeeper(m Machine, file File, log *slog.Logger) *Keeper {
	k := &Keeper{machine: m, file: file, log: log, turn: make(chan struct{}, 1), changed: make(chan struct{}, 1), until: map[string]time.Duration{}, lifted: map[string]bool{}}
	k.disks = map[string]*disk{}
	list, err := file.Load()
	if err != nil {
		log.Error("read the leases of volumes; the leader sends them again", "err", err)
	}
	k.leases = list.GetLeases()
	return k
}

// Run renews the leases until ctx ends. A node without any asks nobody.
func (k *Keeper) Run(ctx context.Context, c Cluster) error {
	k.mu.Lock()
	k.cluster = &c
	k.mu.Unlock()
	for {
		var again <-chan time.Time
		if k.shortestLease() > 0 {
			if err := k.renew(ctx); err != nil && ctx.Err() == nil {
				k.log.Debug("renew the leases of volumes", "err", err)
			}
			again = time.After(k.shortestLease() / pauseShare)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-again:
		case <-k.changed:
		}
	}
}

// Connected says that a leader can be asked. It does not block.
func (k *Keeper) Connected() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// Notify fetches the leases, and tells the leader that they are kept.
func (k *Keeper) Notify(ctx context.Context) error {
	defer k.Connected()
	if err := k.renew(ctx); err != nil {
		return err
	}
	return k.renew(ctx)
}

// Forget ends all leases, when the node has left its cluster.
func (k *Keeper) Forget(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.replaceLeases(ctx, nil)
}

// shortestLease returns 0 if the node has no lease.
func (k *Keeper) shortestLease() (d time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, l := range k.leases {
		d = min(cmp.Or(d, time.Duration(l.Duration)), time.Duration(l.Duration))
	}
	return d
}

// renew asks the leader, and failing that the witnesses. Time counts from before a question, so a slow answer is worth less and never more.
func (k *Keeper) renew(ctx context.Context) error {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	k.mu.Lock()
	cluster, leases, settled := k.cluster, k.leases, k.settled
	k.mu.Unlock()
	if cluster == nil {
		return errkind.Unavailable("this node is in no cluster yet")
	}
	asked := k.machine.Uptime()
	timeout := cmp.Or(k.shortestLease()/timeoutShare, notifiedTimeout)
	if duration := k.shortestLease(); duration > 0 {
		k.stuckAt.Store(int64(asked + duration - duration/marginShare))
		defer k.stuckAt.Store(0)
	}
	kept := &volumepb.LeaseList{NodeId: cluster.NodeID, OnFailedDisk: k.onFailedDisk()}
	// The leader relies on each lease that is named here, so none is named before the supervisor and the disk have it.
	if settled {
		kept.Leases = leases
	}
	answer, err := askLeader(ctx, cluster, kept, timeout)
	if err != nil {
		return errors.Join(err, k.askWitnesses(ctx, cluster, leases, timeout))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.extend(answer.Leases, asked)
	return k.replaceLeases(ctx, answer.Leases)
}

// Stuck reports whether a lease has ended while its renewal waits for this machine, so that its writers have been killed. It takes no lock,
// because that renewal has it.
func (k *Keeper) Stuck() bool {
	at := time.Duration(k.stuckAt.Load())
	return at != 0 && k.machine.Uptime() > at
}

func askLeader(ctx context.Context, c *Cluster, kept *volumepb.LeaseList, timeout time.Duration) (*volumepb.LeaseList, error) {
	leader, done, err := c.Leader()
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return leader.Renew(ctx, kept)
}

func (k *Keeper) askWitnesses(ctx context.Context, c *Cluster, leases []*volumepb.Lease, timeout time.Duration) error {
	byWitness := map[string][]*volumepb.Lease{}
	for _, l := range leases {
		if l.Witness != "" && !l.Revoked {
			byWitness[l.Witness] = append(byWitness[l.Witness], l)
		}
	}
	errs := make(chan error)
	for id, own := range byWitness {
		go func() { errs <- k.askWitness(ctx, c, id, own, timeout) }()
	}
	var all error
	for range byWitness {
		all = errors.Join(all, <-errs)
	}
	return all
}

func (k *Keeper) askWitness(ctx context.Context, c *Cluster, id string, own []*volumepb.Lease, timeout time.Duration) error {
	witness, done, err := c.Node(id, own[0].WitnessAddr)
	if err != nil {
		return err
	}
	defer done()
	asked := k.machine.Uptime()
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := witness.Witness(bounded, &volumepb.LeaseList{NodeId: c.NodeID, Leases: own})
	if err != nil {
		return fmt.Errorf("node %s: %w", id, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	// The witness only says which leases go on. Their durations are those that the leader has given.
	renewed := slices.DeleteFunc(own, func(l *volumepb.Lease) bool { return !has(answer.Leases, l.Id) })
	k.extend(renewed, asked)
	return k.tellSupervisor(ctx)
}

func has(list []*volumepb.Lease, id string) bool {
	return slices.ContainsFunc(list, func(l *volumepb.Lease) bool { return l.Id == id })
}

// extend moves the ends of the leases that are not revoked, counting from the uptime at which the node asked. The caller has the lock.
func (k *Keeper) extend(leases []*volumepb.Lease, asked time.Duration) {
	for _, l := range leases {
		if l.Revoked {
			continue
		}
		duration := time.Duration(l.Duration)
		k.until[l.Volume] = asked + duration - duration/marginShare
	}
}

// replaceLeases makes a list the node's leases, at the supervisor and on the disk. The caller has the lock.
func (k *Keeper) replaceLeases(ctx context.Context, leases []*volumepb.Lease) error {
	isSaved := k.settled && proto.Equal(&volumepb.LeaseList{Leases: leases}, &volumepb.LeaseList{Leases: k.leases})
	before := k.leases
	for _, l := range before {
		k.lifted[l.Volume] = true
	}
	k.leases = leases
	maps.DeleteFunc(k.until, func(name string, _ time.Duration) bool { return !k.isLeased(name) })

	// The file comes last. If it lost a lease first and the daemon crashed, nothing would lift the deadlines of that lease's containers.
	err := k.tellSupervisor(ctx)
	if err == nil && !isSaved {
		err = k.file.Save(&volumepb.LeaseList{Leases: leases})
	}
	k.settled = err == nil
	// A node without leases asks nobody, so it would never try again.
	if !k.settled && leases == nil {
		k.leases = before
	}
	return err
}

func (k *Keeper) isLeased(volume string) bool {
	return slices.ContainsFunc(k.leases, func(l *volumepb.Lease) bool { return l.Volume == volume })
}

// deadline returns the uptime at which a container with some volumes must end, 0 if never, and the volume whose lease decides that.
// It is not known while one of their leases has not been renewed since the daemon started.
func (k *Keeper) deadline(volumes []string) (end time.Duration, volume string, known bool) {
	for _, name := range volumes {
		if !k.isLeased(name) {
			continue
		}
		until, known := k.until[name]
		if !known {
			return 0, name, false
		}
		if end == 0 || until < end {
			end = until
			volume = name
		}
	}
	return end, volume, true
}

// tellSupervisor sets or lifts the deadlines of the containers. The caller has the lock.
func (k *Keeper) tellSupervisor(ctx context.Context) (err error) {
	for id, volumes := range k.machine.Writers() {
		end, _, known := k.deadline(volumes)
		if !known {
			continue // The container keeps the deadline that it got before the daemon restarted.
		}
		mayHaveDeadline := slices.ContainsFunc(volumes, func(name string) bool { return k.lifted[name] })
		if end != 0 || mayHaveDeadline {
			err = errors.Join(err, k.machine.EndAt(ctx, id, end))
		}
	}
	if err == nil {
		clear(k.lifted)
	}
	return err
}

// Check fails if one of some volumes has a lease that has ended.
func (k *Keeper) Check(volumes []string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, err := k.check(volumes)
	return err
}

func (k *Keeper) check(volumes []string) (end time.Duration, _ error) {
	end, name, known := k.deadline(volumes)
	hasEnded := end != 0 && end <= k.machine.Uptime()
	if !known || hasEnded {
		return 0, errkind.Unavailable("the lease of volume %s has ended, and another node may take it over: this node must reach the managers first", name)
	}
	return end, nil
}

// Admit is Check for a container that is about to start, which it gives its end.
func (k *Keeper) Admit(ctx context.Context, container string, volumes []string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	end, err := k.check(volumes)
	if err != nil || end == 0 {
		return err
	}
	return k.machine.EndAt(ctx, container, end)
}
