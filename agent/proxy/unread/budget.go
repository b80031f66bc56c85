// Package unread bounds the bytes of request bodies that a server of HTTP/2 has received and no handler has read.
//
// net/http does not tell that number, so it is estimated from what each socket has delivered and what its bodies have yielded.
// Above the bound, bodies are dropped. Reading the socket more slowly would also stall the bodies that the others wait for.
package unread

import (
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// StreamWindow is the most that one body can hold. The server must be given it as the window of a stream.
const StreamWindow = 1 << 20

// Budget is shared by all connections of a node.
type Budget struct {
	maxLimit int64
	limit    atomic.Int64 // is lower while memory is short
	held     atomic.Int64
	memory   sampler

	garbage atomic.Int64 // of the bodies that were dropped since the last collection

	mu    sync.Mutex    // is taken before that of a Conn
	conns map[*Conn]int // with the number of their open bodies
}

// NewBudget takes the limit in bytes that holds while memory is not short. It reads memory only while bodies hold more than MinLimit.
func NewBudget(maxLimit int64, memory Memory) *Budget {
	b := &Budget{
		maxLimit: maxLimit,
		memory:   sampler{gauge: gauge{read: memory, ownSize: runtimeSize}, releaseHeap: debug.FreeOSMemory},
		conns:    map[*Conn]int{},
	}
	b.limit.Store(maxLimit)
	return b
}

func (b *Budget) countBodies(c *Conn, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.conns[c] += change
	if b.conns[c] == 0 {
		delete(b.conns, c)
	}
}

// enforce drops bodies until the rest fits. Its caller holds no lock.
func (b *Budget) enforce() {
	b.adjustLimit()

	for b.held.Load() > b.limit.Load() {
		body := b.takeExcess()
		if body == nil {
			return
		}

		body.onDrop()
		body.Close()
		b.collectGarbage()
	}
}

// collectGarbage makes the memory of dropped bodies usable again. By itself, Go would first let the heap double.
func (b *Budget) collectGarbage() {
	garbage := b.garbage.Load()
	if garbage > b.limit.Load()/4 && b.garbage.CompareAndSwap(garbage, 0) {
		go runtime.GC()
	}
}

// takeExcess takes a body from the connection that holds the most. It returns nil if others have made room meanwhile.
func (b *Budget) takeExcess() *Body {
	b.mu.Lock()
	defer b.mu.Unlock()

	var largest *Conn
	for c := range b.conns {
		if largest == nil || c.charged.Load() > largest.charged.Load() {
			largest = c
		}
	}

	if largest == nil || b.held.Load() <= b.limit.Load() {
		return nil
	}
	return largest.takeLargest()
}
