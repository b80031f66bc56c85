package consensus

import (
	"testing"
	"time"

	"skein/manager/api"
)

// heartbeatGaps returns the shortest and the longest time between the leader's messages to a follower.
func heartbeatGaps(follower *manager, during time.Duration) (shortest, longest time.Duration) {
	shortest = during
	last := follower.raft.LastContact()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if gap := follower.raft.LastContact().Sub(last); gap > 0 {
			shortest = min(shortest, gap)
			longest = max(longest, gap)
			last = last.Add(gap)
		}
	}
	return shortest, longest
}

func TestIdleLeaderBeatsSlowlyAndDelaysNoRead(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		ms := h.three(t, func(c *Config) { c.Timing = Timing{} })
		time.Sleep(time.Minute)
		if shortest, longest := heartbeatGaps(ms[1], 5*time.Second); shortest != 250*time.Millisecond || longest != shortest {
			t.Errorf("idle heartbeats are %v to %v apart, want 250ms", shortest, longest)
		}

		for pause := time.Second; pause < 1250*time.Millisecond; pause += 10 * time.Millisecond {
			time.Sleep(pause)
			begun := time.Now()
			if err := ms[0].Linearizable(within(t)); err != nil || time.Since(begun) > 0 {
				t.Fatalf("a read waited for %v: %v", time.Since(begun), err)
			}
		}

		if _, _, err := ms[0].store.Batch(within(t), []*api.Txn{node("a")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // The write may have needed only the other follower.
		if _, longest := heartbeatGaps(ms[1], time.Second); longest > 170*time.Millisecond {
			t.Errorf("after a write, heartbeats are up to %v apart, want Raft's own 160ms", longest)
		}
	})
}
