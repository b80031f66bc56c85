package consensus

import (
	"slices"
	"sync"
	"time"
)

// Bounds of noticing that this process stood still.
const (
	stallTick   = 100 * time.Millisecond
	stallHeard  = 270 * time.Millisecond // after a heartbeat; by default the next one comes within 250 ms
	stallRest   = time.Minute            // between two looks of a manager that is alone
	stallMax    = 400 * time.Millisecond // well below the heartbeat timeout, after which others may elect a leader
	stallMemory = 2 * time.Second        // until every answer from before was read
)

// stalls knows whether this process stood still for a while: it was frozen, or got no processor. What other managers answered before is
// read only afterwards then, and raft takes it for today's: a leader that was deposed meanwhile would believe that it still leads.
type stalls struct {
	mu   sync.Mutex
	last time.Time   // looked
	seen time.Time   // the end of the last stall; zero: none
	next *time.Timer // of stallLoop

	due chan struct{} // capacity 1: wakes stallLoop
}

// look notes that the process runs.
func (s *stalls) look(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.last.IsZero() && now.Sub(s.last) > stallMax {
		s.seen = now
	}
	s.last = now
}

// heard is look for a manager that sends or receives a heartbeat. It needs no wake-ups of its own while these come.
func (s *stalls) heard() {
	s.look(time.Now())
	s.lookIn(stallHeard)
}

// lookIn sets the time of stallLoop's next look. It makes a new timer, because one that is reset still wakes a thread at its old time.
func (s *stalls) lookIn(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		s.next.Stop()
	}
	s.next = time.AfterFunc(d, func() { nudge(s.due) })
}

func nudge(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// recent reports whether answers may be from before a stall.
func (s *stalls) recent(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Sub(s.last) > stallMax || (!s.seen.IsZero() && now.Sub(s.seen) < stallMemory)
}

// end is when the last stall ended: now, if it lasts. Zero: there was none.
func (s *stalls) end(now time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.last) > stallMax {
		return now
	}
	return s.seen
}

// alone reports whether this manager leads a group without others, in which no answer can be old.
func (n *Node) alone() bool {
	peers, err := n.Peers()
	return err == nil && len(peers) == 1 && n.IsLeader()
}

// stalled reports whether answers of other managers may be from before a stall.
func (n *Node) stalled() bool { return n.stalls.recent(time.Now()) && !n.alone() }

// endRest is for a manager that was joined by another. Its rest was no stall, as long as nobody else has a vote.
func (n *Node) endRest() {
	now := time.Now()
	peers, err := n.Peers()
	if err == nil && !slices.ContainsFunc(peers, func(p Peer) bool { return p.Voter && p.ID != n.cfg.NodeID }) {
		n.stalls.mu.Lock()
		n.stalls.last, n.stalls.seen = now, time.Time{}
		n.stalls.mu.Unlock()
	}
	nudge(n.stalls.due)
	nudge(n.pulseNow)
}

// stallLoop looks until closed.
func (n *Node) stallLoop() {
	for {
		wait := stallTick
		if n.alone() {
			wait = stallRest
		}
		n.stalls.lookIn(wait)
		select {
		case <-n.stalls.due:
		case <-n.closed:
			return
		}
		n.stalls.look(time.Now())
	}
}
