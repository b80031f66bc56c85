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

// Shares of a lease's duration.
const (
	marginShare  = 5 // it ends so much earlier here than the leader takes it to: clocks drift, and a kill takes time
	timeoutShare = 5 // of one question
	pauseShare   = 10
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
		if k.shortest() > 0 {
			if err := k.renew(ctx); err != nil && ctx.Err() == nil {
				k.log.Debug("renew the leases of volumes", "err", err)
			}
			again = time.After(k.shortest() / pauseShare)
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
	return k.keep(ctx, nil)
}

func (k *Keeper) shortest() (d time.Duration) {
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
	asked, timeout := k.machine.Uptime(), cmp.Or(k.shortest()/timeoutShare, notifiedTimeout)
	if duration := k.shortest(); duration > 0 {
		k.stuckAt.Store(int64(asked + duration - duration/marginShare))
		defer k.stuckAt.Store(0)
	}
	kept := &volumepb.LeaseList{NodeId: cluster.NodeID, OnFailedDisk: k.onFailedDisk()}
	if settled { // the leader relies on those that are named
		kept.Leases = leases
	}
	answer, err := askLeader(ctx, cluster, kept, timeout)
	if err != nil {
		return errors.Join(err, k.askWitnesses(ctx, cluster, leases, timeout))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.extend(answer.Leases, asked)
	return k.keep(ctx, answer.Leases)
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
	k.extend(slices.DeleteFunc(own, func(l *volumepb.Lease) bool { return !has(answer.Leases, l.Id) }), asked) // on our terms, not on the witness's
	return k.tell(ctx)
}

func has(list []*volumepb.Lease, id string) bool {
	return slices.ContainsFunc(list, func(l *volumepb.Lease) bool { return l.Id == id })
}

func (k *Keeper) extend(leases []*volumepb.Lease, asked time.Duration) {
	for _, l := range leases {
		if d := time.Duration(l.Duration); !l.Revoked {
			k.until[l.Volume] = asked + d - d/marginShare
		}
	}
}

// keep makes leases the node's. The caller has the lock.
func (k *Keeper) keep(ctx context.Context, leases []*volumepb.Lease) (err error) {
	same := k.settled && proto.Equal(&volumepb.LeaseList{Leases: leases}, &volumepb.LeaseList{Leases: k.leases})
	before := k.leases
	for _, l := range before {
		k.lifted[l.Volume] = true
	}
	k.leases = leases
	maps.DeleteFunc(k.until, func(name string, _ time.Duration) bool { return !k.isLeased(name) })
	if err = k.tell(ctx); err == nil && !same { // the file last: a lease that it has lost could not be lifted
		err = k.file.Save(&volumepb.LeaseList{Leases: leases})
	}
	if k.settled = err == nil; !k.settled && leases == nil { // or nothing would be tried again
		k.leases = before
	}
	return err
}

func (k *Keeper) isLeased(volume string) bool {
	return slices.ContainsFunc(k.leases, func(l *volumepb.Lease) bool { return l.Volume == volume })
}

// end returns when a container with some volumes must end, 0 if never. It is not known while one of their leases has not been renewed.
func (k *Keeper) end(volumes []string) (end time.Duration, first string, known bool) {
	for _, name := range volumes {
		if !k.isLeased(name) {
			continue
		}
		until, known := k.until[name]
		if !known {
			return 0, name, false
		}
		if end == 0 || until < end {
			end, first = until, name
		}
	}
	return end, first, true
}

// tell gives the supervisor the ends of the containers. The caller has the lock.
func (k *Keeper) tell(ctx context.Context) (err error) {
	for id, volumes := range k.machine.Writers() {
		end, _, known := k.end(volumes)
		if known && (end != 0 || slices.ContainsFunc(volumes, func(name string) bool { return k.lifted[name] })) {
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
	end, name, known := k.end(volumes)
	if !known || end != 0 && end <= k.machine.Uptime() {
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
