// Package quiesce brings the work of a process to rest and lets it go on. Used by runtime/supervisor for an upgrade in place.
package quiesce

import (
	"sync"
	"time"
)

// Gate counts work that must not be cut in half: requests, and the recording of an end. Closed, it lets nothing begin.
type Gate struct {
	mu     sync.Mutex
	busy   int
	closed bool
	change chan struct{} // closed and replaced at every change
}

// NewGate returns an open gate.
func NewGate() *Gate { return &Gate{change: make(chan struct{})} }

// tell wakes those that wait. It is called with mu held.
func (g *Gate) tell() {
	close(g.change)
	g.change = make(chan struct{})
}

// Enter begins a piece of work, when the gate is open.
func (g *Gate) Enter() {
	g.mu.Lock()
	for g.closed {
		c := g.change
		g.mu.Unlock()
		<-c
		g.mu.Lock()
	}
	g.busy++
	g.mu.Unlock()
}

// Leave ends a piece of work.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.busy--
	if g.busy == 0 {
		g.tell()
	}
}

// Shut closes the gate at the first moment when no work is under way; until then work may begin, for what is under way may wait for
// it. False: there was no such moment before the deadline.
func (g *Gate) Shut(deadline time.Time) bool {
	t := time.NewTimer(time.Until(deadline))
	defer t.Stop()
	for {
		g.mu.Lock()
		if g.busy == 0 {
			g.closed = true
			g.mu.Unlock()
			return true
		}
		c := g.change
		g.mu.Unlock()
		select {
		case <-c:
		case <-t.C:
			return false
		}
	}
}

// Open undoes Shut.
func (g *Gate) Open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = false
	g.tell()
}

// Halt stops a group of goroutines at points of their choice and lets them go on.
type Halt struct {
	mu     sync.Mutex
	all    int
	parked int
	ask    chan struct{} // closed: stop
	goOn   chan struct{} // closed: go on
	change chan struct{} // closed and replaced at every change
}

// NewHalt returns a group without members.
func NewHalt() *Halt {
	return &Halt{ask: make(chan struct{}), goOn: make(chan struct{}), change: make(chan struct{})}
}

func (h *Halt) tell() {
	close(h.change)
	h.change = make(chan struct{})
}

// Join adds the calling goroutine, or one that it is about to start.
func (h *Halt) Join() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all++
}

// Leave takes a member away.
func (h *Halt) Leave() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all--
	h.tell()
}

// Asked is closed when members shall park.
func (h *Halt) Asked() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ask
}

// Park stops a member until Resume, if they are asked to stop.
func (h *Halt) Park() {
	h.mu.Lock()
	select {
	case <-h.ask:
	default:
		h.mu.Unlock()
		return
	}
	h.parked++
	h.tell()
	c := h.goOn
	h.mu.Unlock()
	<-c
}

// wakeAgain is how often members that wait in the kernel are woken, since one may have begun to wait just after.
const wakeAgain = 10 * time.Millisecond

// Stop asks all to park and returns true when they have; wake makes those notice that wait in the kernel.
func (h *Halt) Stop(deadline time.Time, wake func()) bool {
	h.mu.Lock()
	close(h.ask)
	h.mu.Unlock()
	for {
		wake()
		h.mu.Lock()
		done, c := h.parked == h.all, h.change
		h.mu.Unlock()
		if done {
			return true
		}
		left := time.Until(deadline)
		if left <= 0 {
			return false
		}
		t := time.NewTimer(min(wakeAgain, left))
		select {
		case <-c:
		case <-t.C:
		}
		t.Stop()
	}
}

// Resume lets all go on that parked, also after a stop that came too late.
func (h *Halt) Resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.goOn)
	h.goOn, h.ask, h.parked = make(chan struct{}), make(chan struct{}), 0
}
