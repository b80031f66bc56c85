package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReachabilityFollowsRecentContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxAge = 5 * time.Second
		c := contacts{byManager: map[string]contact{}}
		longAgo := time.Now()
		answer := func() { c.record("m2", time.Now(), true) }
		fail := func() { c.record("m2", time.Now(), false) }
		failLate := func() { c.record("m2", longAgo, false) }
		silence := func() { time.Sleep(maxAge) }
		for _, step := range []struct {
			name string
			do   func()
			want bool
		}{
			{"a new term", c.beginTerm, true},
			{"a late failure of an earlier term", failLate, true},
			{"no first answer", silence, false},
			{"an answer", answer, true},
			{"a failure that an answer has overtaken", failLate, true},
			{"a failure", fail, false},
			{"an answer after a failure", answer, true},
			{"silence", silence, false},
		} {
			time.Sleep(time.Millisecond)
			step.do()
			if got := c.recent("m2", maxAge); got != step.want {
				t.Errorf("after %s: reachable is %v", step.name, got)
			}
		}
	})
}

func TestAManagerThatNobodyReachesKnowsThatAQuorumAnswers(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		m3 := h.three(t)[2]
		peers := []Peer{{ID: "m1", Voter: true}, {ID: "m2", Voter: true}, {ID: "m3", Voter: true}}
		eventually(t, "m3 votes", func() bool {
			known, err := m3.Peers()
			return err == nil && len(known) == 3 && known[2].Voter
		})
		h.setDeaf("m3", true)
		h.setCut("m3", true) // ends the connections that it has
		h.setCut("m3", false)
		eventually(t, "a quorum answers", func() bool { return m3.LeaderID() == "" && m3.QuorumAnswers(peers) })
		h.setCut("m1", true)
		h.setCut("m2", true)
		eventually(t, "no quorum answers", func() bool { return !m3.QuorumAnswers(peers) })
	})
}

func TestManagerAddedAgainIsReachable(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		l := h.three(t)[0]
		h.setCut("m3", true)
		eventually(t, "m3 is unreachable", func() bool { return !l.Reachable("m3") })
		if err := l.RemoveServer(within(t), "m3"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // the leader's last attempts end
		h.setCut("m3", false)
		if err := l.AddVoter(within(t), "m3", "m3"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "m3 is reachable", func() bool { return l.Reachable("m3") })
	})
}
