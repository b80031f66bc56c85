package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"skein/runtime/aligned"
)

// idleAfter is how long after the last entry of the log a group counts as idle.
const idleAfter = 2 * time.Second

// idleBeat is the time between two heartbeats of an idle leader.
func (t Timing) idleBeat() time.Duration { return t.Lease / 3 }

// idleBeats delays the heartbeats of an idle leader, so that all followers get theirs in one wake-up. Raft gives each follower a random
// timer of its own, and those wake-ups would be most of an idle manager's work.
//
// A heartbeat is delayed before it is sent, and its answer never is. So an answer proves as much as it does without the delay.
type idleBeats struct {
	mu         sync.Mutex
	due        map[raft.ServerID]time.Time // the latest moment for each follower's next heartbeat
	lastActive time.Time
	reads      int           // how many wait for a round of heartbeats
	released   chan struct{} // closed to end all delays; nil if there has been none since
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0 && len(req.Entries) == 0
}

// awaitTurn returns when a follower's heartbeat is to be sent, which is at most period after the one before.
func (b *idleBeats) awaitTurn(follower raft.ServerID, period time.Duration) {
	if wait, released := b.delay(follower); wait > 0 {
		select {
		case <-time.After(wait):
		case <-released:
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.due == nil {
		b.due = map[raft.ServerID]time.Time{}
	}
	next := aligned.Next(period)
	b.due[follower] = time.Now().Add(next)
}

func (b *idleBeats) delay(follower raft.ServerID) (wait time.Duration, released <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reads > 0 || time.Since(b.lastActive) < idleAfter {
		return 0, nil
	}
	if b.released == nil {
		b.released = make(chan struct{})
	}
	return time.Until(b.due[follower]), b.released
}

// noteActivity returns to Raft's own pace for a while. That leaves more of the lease for delays, which a busy leader needs.
func (b *idleBeats) noteActivity() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastActive = time.Now()
	clear(b.due)
	b.releaseLocked()
}

// beginRead lets all heartbeats pass until endRead.
func (b *idleBeats) beginRead() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads++
	b.releaseLocked()
}

func (b *idleBeats) endRead() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reads--
}

func (b *idleBeats) releaseLocked() {
	if b.released != nil {
		close(b.released)
		b.released = nil
	}
}
