package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestHeartbeatOfAnEarlierTermIsIgnored(t *testing.T) {
	var o Observer
	counts := func(contact time.Time) bool {
		return o.wants(&raft.Observation{Data: raft.FailedHeartbeatObservation{PeerID: "m2", LastContact: contact}})
	}
	earlier := time.Now().Add(-time.Second)
	if !counts(earlier) {
		t.Error("a failure is ignored before any election")
	}
	o.wants(&raft.Observation{Data: raft.Leader})
	if counts(earlier) {
		t.Error("a failure of the earlier term counts")
	}
	if !counts(time.Now()) {
		t.Error("a failure of this term is ignored")
	}
}

func TestManagerAddedAgainIsReachable(t *testing.T) {
	bubble(t, func(t *testing.T, h *hub) {
		l := h.three(t)[0]
		o := l.Observe(func() {})
		defer o.Close()
		h.setCut("m3", true)
		eventually(t, "m3 is unreachable", func() bool { return !o.Reachable("m3") })
		if err := l.RemoveServer(within(t), "m3"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // the leader's last attempts end
		h.setCut("m3", false)
		if err := l.AddVoter(within(t), "m3", "m3"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "m3 is reachable", func() bool { return o.Reachable("m3") })
	})
}
