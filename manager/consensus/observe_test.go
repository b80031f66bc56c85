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
