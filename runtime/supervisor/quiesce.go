// This file brings the work of a process to rest and lets it go on. Used by runtime/supervisor for an upgrade in place.

package supervisor

import (
	"sync"
	"time"
)

// gate counts work that must not be cut in half: requests, and the recording of an end. Closed, it lets nothing begin.
type gate struct {
	mu     sync.Mutex
	busy   int
	closed bool
	change chan struct{} // closed and replaced at every change
}

// newGate returns an open gate.
func newGate() *gate { return &gate{change: make(chan struct{})} }

// tell wakes those that wait. It is called with mu held.
func (g *gate) tell() {
	close(g.change)
	g.change = make(chan struct{})
}

// Enter begins a piece of work, when the gate is open.
func (g *gate) Enter() {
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
func (g *gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.busy--
	if g.busy == 0 {
		g.tell()
	}
}

// Shut closes the gate at the first moment when no work is under way; until then work may begin, for what is under way may wait for
// it. False: there was no such moment before the deadline.
func (g *gate) Shut(deadline time.Time) bool {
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
func (g *gate) Open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = false
	g.tell()
}

// halt stops a group of goroutines at points of their choice and lets them go on.
type halt struct {
	mu     sync.Mutex
	all    int
	parked int
	ask    chan struct{} // closed: stop
	goOn   chan struct{} // closed: go on
	change chan struct{} // closed and replaced at every change
}

// newHalt returns a group without members.
func newHalt() *halt {
	return &halt{ask: make(chan struct{}), goOn: make(chan struct{}), change: make(chan struct{})}
}

func (h *halt) tell() {
	close(h.change)
	h.change = make(chan struct{})
}

// Join adds the calling goroutine, or one that it is about to start.
func (h *halt) Join() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all++
}

// Leave takes a member away.
func (h *halt) Leave() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all--
	h.tell()
}

// Asked is closed when members shall park.
func (h *halt) Asked() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ask
}

// Park stops a member until Resume, if they are asked to stop.
func (h *halt) Park() {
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
func (h *halt) Stop(deadline time.Time, wake func()) bool {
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
		select {
		case <-c:
		case <-time.After(min(wakeAgain, left)):
		}
	}
}

// Resume lets all go on that parked, also after a stop that came too late.
func (h *halt) Resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.goOn)
	h.goOn, h.ask, h.parked = make(chan struct{}), make(chan struct{}), 0
}
