package consensus

import (
	"sync"

	"skein/runtime/aligned"
)

// rest holds up the replication to idle followers, which raft would wake after each Timing.Commit.
type rest struct {
	mu      sync.Mutex
	last    uint64 // entry of the log
	leading bool
	ended   chan struct{} // nil: nobody rests
}

// after waits for up to repeatIdle, or until the next entry, an interrupt or the end of the leadership. It reports whether this manager still
// leads and entry is still the last.
func (r *rest) after(entry uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading && r.last == entry {
		if r.ended == nil {
			r.ended = make(chan struct{})
		}
		ended := r.ended
		r.mu.Unlock()
		select {
		case <-ended:
		case <-aligned.After(repeatIdle):
		}
		r.mu.Lock()
	}
	return r.leading && r.last == entry
}

func (r *rest) appended(entry uint64) { r.end(func() { r.last = entry }) }

// lead must hear at once of a lost leadership: raft sends heartbeats for as long as the replication lasts.
func (r *rest) lead(leading bool) { r.end(func() { r.leading = leading }) }

func (r *rest) interrupt() { r.end(func() {}) }

func (r *rest) end(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	if r.ended != nil {
		close(r.ended)
		r.ended = nil
	}
}
