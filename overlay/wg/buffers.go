package wg

import (
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A tunnel is busy while it carries busyPackets within busyWithin. Slower traffic leaves few packets waiting, and so needs few buffers.
	busyPackets = 256
	busyWithin  = 250 * time.Millisecond

	// quietAfter is how long a tunnel must not have been busy before its buffers are freed.
	quietAfter = 3 * time.Second

	// restFactor keeps freeing under 1 % of the time, for a daemon with a large heap whose traffic comes in bursts.
	restFactor = 100
)

// reclaimer frees wireguard-go's packet buffers after a transfer. Each packet that waits in the library takes 64 KiB from a pool without a
// limit, and an idle daemon collects too rarely to empty that pool. Only packets start the timer, so an idle tunnel causes no wake-up.
type reclaimer struct {
	free    func()
	packets atomic.Uint64

	mu        sync.Mutex
	lastCheck time.Time // when packets last passed a multiple of busyPackets
	restUntil time.Time
	timer     *time.Timer
}

// count records packets that were handed to wireguard-go, in either direction.
func (r *reclaimer) count(packets int) {
	total := r.packets.Add(uint64(packets))
	if total%busyPackets < uint64(packets) {
		r.postponeIfBusy()
	}
}

func (r *reclaimer) postponeIfBusy() {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := time.Now()
	busy := now.Sub(r.lastCheck) < busyWithin
	r.lastCheck = now
	if !busy {
		return
	}

	wait := max(quietAfter, r.restUntil.Sub(now))
	if r.timer == nil {
		r.timer = time.AfterFunc(wait, r.reclaim)
		return
	}
	r.timer.Reset(wait)
}

func (r *reclaimer) reclaim() {
	began := time.Now()
	r.free()
	took := time.Since(began)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.restUntil = time.Now().Add(restFactor * took)
}

// stop cancels the timer. No packets may be counted afterwards.
func (r *reclaimer) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
	}
}

// freeBuffers returns unused packet buffers to the system. They are in a sync.Pool, so the next collection would count them as live and
// raise the heap's target by twice their size. Further garbage would then pile up until that target is reached.
func freeBuffers() {
	runtime.GC()
	debug.FreeOSMemory() // This second collection empties the pools.
}
