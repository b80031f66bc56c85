// Package lasting follows the responses that last, such as WebSockets, between this node and one task. A Tally counts the streams, so
// that new ones can go to the task with the fewest. A Drain ends them when the task is to stop.
//
// It knows no HTTP.
package lasting

import (
	"sync/atomic"
	"time"
)

// proofTime is how long a stream must last to show that its task keeps streams.
const proofTime = 10 * time.Second

// Tally counts a task's WebSockets and event streams. The zero value has none.
type Tally struct {
	open      atomic.Int32
	lastBroke atomic.Bool
}

// Open includes the streams whose handshake is under way. Otherwise a burst of them would all go to one task.
func (t *Tally) Open() int { return int(t.open.Load()) }

// LastBroke reports whether a stream has failed or ended early, and none has passed proofTime since.
// A task that closes every stream always has the fewest, and must not attract more for that.
func (t *Tally) LastBroke() bool { return t.lastBroke.Load() }

// Stream is one stream in a Tally. Only one goroutine may use it.
type Stream struct {
	tally *Tally      // nil once it has ended
	proof *time.Timer // nil until the task has accepted it
}

// Begin counts a stream from its request on.
func (t *Tally) Begin() *Stream {
	t.open.Add(1)
	return &Stream{tally: t}
}

// Accept notes that the task has responded with a stream.
func (s *Stream) Accept() {
	tally := s.tally
	s.proof = time.AfterFunc(proofTime, func() { tally.lastBroke.Store(false) })
}

// End takes the stream out of the count. It does nothing the second time, or for nil.
func (s *Stream) End() {
	if s == nil || s.tally == nil {
		return
	}

	hasLasted := s.proof != nil && !s.proof.Stop()
	if !hasLasted {
		s.tally.lastBroke.Store(true)
	}
	s.Withdraw()
}

// Withdraw is End for a request that has not reached the task, and says nothing about it.
func (s *Stream) Withdraw() {
	if s == nil || s.tally == nil {
		return
	}

	s.tally.open.Add(-1)
	s.tally = nil
}
