package netns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// deleteGroup marks devices that are about to be deleted together.
const deleteGroup = 0x5ce1d

// Removal is what remains in the kernel of a removed sandbox.
type Removal struct {
	ID        string
	Devices   []Device  // outer ends of its endpoints
	Addresses []Address // in use until the devices are deleted
}

// Device is a device in the namespace of Conn.
type Device struct {
	Conn *link.Conn
	Name string
}

// Address is an IP address on a network, or on the mesh if Network is empty.
type Address struct {
	Network string
	Addr    netip.Addr
}

// Reaper deletes the devices and namespaces of removed sandboxes in the background and in batches, because each deletion waits 10 to
// 20 ms for the kernel's grace periods. Safe for concurrent use.
type Reaper struct {
	dir     Dir
	log     *slog.Logger
	deleted func()

	deleting sync.Mutex // held while devices are deleted

	mu      sync.Mutex
	pending map[string]*Removal
	again   bool          // something came since the running attempt began
	round   chan struct{} // closed at the end of the running attempt, nil when none runs
	err     error         // of the last attempt
	work    sync.WaitGroup
}

// NewReaper returns a Reaper that calls deleted after each batch in which it deleted a sandbox, before it wakes those who wait.
func NewReaper(dir Dir, log *slog.Logger, deleted func()) *Reaper {
	return &Reaper{dir: dir, log: log, deleted: deleted, pending: map[string]*Removal{}}
}

// Close waits for the running deletions.
func (q *Reaper) Close() { q.work.Wait() }

// Add queues a sandbox for deletion.
func (q *Reaper) Add(p *Removal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending[p.ID] = p
	q.start()
}

// start begins an attempt to delete all pending sandboxes. The caller holds mu.
func (q *Reaper) start() {
	if q.round != nil {
		q.again = true
		return
	}
	q.round = make(chan struct{})
	q.work.Go(q.run) // ends with the attempt; Close waits
}

// run deletes what waits until nothing new has come.
func (q *Reaper) run() {
	for {
		q.mu.Lock()
		batch := slices.Collect(maps.Values(q.pending))
		q.again = false
		q.mu.Unlock()
		gone, err := q.DeleteNow(batch)
		if len(gone) > 0 {
			q.deleted()
		}
		if err != nil {
			q.log.Warn("cannot delete the network of a removed container; will retry", "err", err)
		}
		q.mu.Lock()
		for _, p := range gone {
			if q.pending[p.ID] == p {
				delete(q.pending, p.ID)
			}
		}
		q.err = err
		close(q.round)
		q.round = nil
		if !q.again {
			q.mu.Unlock()
			return
		}
		q.round = make(chan struct{})
		q.mu.Unlock()
	}
}

// Pause keeps devices from being deleted until resume is called. A list of routes or neighbours may skip entries while others go.
func (q *Reaper) Pause() (resume func()) {
	q.deleting.Lock()
	return q.deleting.Unlock
}

// DeleteNow deletes sandboxes without queueing them, and returns those that are gone.
func (q *Reaper) DeleteNow(batch []*Removal) (gone []*Removal, err error) {
	defer q.Pause()()
	names := map[*link.Conn][]string{}
	for _, p := range batch {
		for _, l := range p.Devices {
			names[l.Conn] = append(names[l.Conn], l.Name)
		}
	}
	failed := map[*link.Conn]error{}
	for conn, list := range names {
		if e := conn.DelLinks(list, deleteGroup); e != nil && !errors.Is(e, unix.EBADF) { // closed: its namespace is gone with all devices
			failed[conn] = e
		}
	}
	for _, p := range batch {
		e := link.RemoveNS(q.dir.Sandbox(p.ID))
		for _, l := range p.Devices {
			e = errors.Join(e, failed[l.Conn])
		}
		if e != nil {
			err = errors.Join(err, fmt.Errorf("container %s: %w", p.ID, e))
			continue
		}
		gone = append(gone, p)
	}
	return gone, err
}

// wait blocks until no pending sandbox matches. One that cannot be deleted is an error.
func (q *Reaper) wait(ctx context.Context, want func(*Removal) bool) error {
	for tried := false; ; tried = true {
		q.mu.Lock()
		waits := false
		for _, p := range q.pending {
			waits = waits || want(p)
		}
		if !waits {
			q.mu.Unlock()
			return nil
		}
		if tried && q.round == nil {
			err := q.err
			q.mu.Unlock()
			return fmt.Errorf("cannot delete the network of a removed container: %w", err)
		}
		q.start()
		round := q.round
		q.mu.Unlock()
		select {
		case <-round:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Wait blocks until no pending sandbox has the id or one of the addresses.
func (q *Reaper) Wait(ctx context.Context, id string, addrs ...Address) error {
	return q.wait(ctx, func(p *Removal) bool {
		return p.ID == id || slices.ContainsFunc(p.Addresses, func(k Address) bool { return slices.Contains(addrs, k) })
	})
}

// WaitAll blocks until no sandbox is pending.
func (q *Reaper) WaitAll(ctx context.Context) error {
	return q.wait(ctx, func(*Removal) bool { return true })
}

// PendingIDs returns the sandboxes that are not deleted yet.
func (q *Reaper) PendingIDs() map[string]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	ids := map[string]bool{}
	for id := range q.pending {
		ids[id] = true
	}
	return ids
}

// Pending reports whether a sandbox is queued and not deleted yet.
func (q *Reaper) Pending(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pending[id] != nil
}
