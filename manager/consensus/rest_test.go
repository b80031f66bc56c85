package consensus

import (
	"testing"
	"time"

	"skein/manager/api"
)

// A follower that restarts has the log but not the commit index, and an idle leader has nothing to send.
func TestRestartedFollowerEndsTheRest(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		ms := h.three(t)
		if _, _, err := ms[0].store.Batch(within(t), []*api.Txn{node("a")}); err != nil {
			t.Fatal(err)
		}
		for idle := 2 * repeatIdle; idle < 3*repeatIdle; idle += repeatIdle / 4 { // at several moments of a rest
			same(t, ms)
			time.Sleep(idle)
			if err := ms[2].Close(); err != nil {
				t.Fatal(err)
			}
			h.setCut("m3", true)
			h.setCut("m3", false)
			ms[2] = h.open(t, "m3", ms[2].dir)
			begun := time.Now()
			if same(t, ms); time.Since(begun) > repeatEvery {
				t.Errorf("after %v of rest the follower waited %v for the commit index", idle, time.Since(begun))
			}
		}
	})
}
