package unread

import (
	"sync"
	"sync/atomic"
	"time"
)

// This file stops the growth of the budget while the node is short of memory.

// MinLimit is what bodies may hold however short memory is. Forms, logins and gRPC are charged too, and must still pass.
const MinLimit = 32 << 20

const (
	// Memory is short while less than this is available.
	leastAvailable = 100 << 20

	// A sample lasts for so many received bytes, because a fast network outruns a timer.
	sampleBytes = 4 << 20
	// It also ages, because other processes take and free memory.
	sampleLifetime = 100 * time.Millisecond

	// In a shortage, unused heap goes back to the kernel at this interval, or sooner if dropped bodies have left so much garbage.
	// A share of the limit would not do: on a large node, that is more than what is available.
	releaseEvery   = time.Second
	releaseGarbage = 16 << 20

	// A burst begins when bodies hold more than this, and ends at MinLimit. The gap keeps a steady load from ending one all the time.
	burstBytes = 2 * MinLimit
)

// sampler decides when the node's memory is read.
type sampler struct {
	releaseHeap func()

	received  atomic.Int64 // since the last sample
	isInBurst atomic.Bool

	mu       sync.Mutex // no other lock is taken with it
	gauge    gauge
	sampled  time.Time
	released time.Time
}

// countReceived brings the next sample nearer. Net growth would not do: bodies that replace dropped ones need more heap too.
func (b *Budget) countReceived(bytes int64) {
	if b.held.Load() > MinLimit {
		b.memory.received.Add(bytes)
	}
}

// adjustLimit takes a sample of the node's memory if one is due, and sets the limit by it.
func (b *Budget) adjustLimit() {
	if b.held.Load() <= MinLimit {
		return
	}

	// Other connections that grow wait here. They could else use up the rest of the memory before the sample is done.
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()

	isDue := b.memory.received.Load() >= sampleBytes || time.Since(b.memory.sampled) >= sampleLifetime
	if !isDue {
		return
	}

	if b.held.Load() > burstBytes {
		b.memory.isInBurst.Store(true)
	}

	limit := b.maxLimit
	if b.isShortAfterRelease() {
		// The limit follows the held bytes down. Other processes may need what bodies have freed, and a later burst must not
		// inherit the room of an earlier one.
		limit = min(b.limit.Load(), max(b.held.Load(), MinLimit))
	}
	b.limit.Store(limit)

	b.memory.received.Store(0)
	b.memory.sampled = time.Now()
}

// isShortAfterRelease reports whether memory is short for another reason than the daemon's own unused heap, which the kernel counts as used.
func (b *Budget) isShortAfterRelease() bool {
	if !b.memory.isShort() {
		return false
	}

	isReleaseDue := b.garbage.Load() >= releaseGarbage || time.Since(b.memory.released) >= releaseEvery
	if !isReleaseDue {
		return true
	}

	b.garbage.Store(0)
	b.memory.releaseHeap()
	b.memory.released = time.Now()
	return b.memory.isShort()
}

// releaseAfterBurst gives the heap of a burst back once that has ended. Go would keep it for minutes, and the next burst would
// add to it before the first sample.
func (b *Budget) releaseAfterBurst() {
	hasEnded := b.memory.isInBurst.Load() && b.held.Load() <= MinLimit
	if hasEnded && b.memory.isInBurst.CompareAndSwap(true, false) {
		go b.memory.releaseHeap()
	}
}

func (s *sampler) isShort() bool {
	available, isKnown := s.gauge.available()
	return isKnown && available < leastAvailable
}
