package consensus

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"skein/manager/api"
)

func TestTicksOfTheSpec(t *testing.T) {
	m := newHub().bootstrapped(t, "m1")
	tick := m.cfg.Timing.Heartbeat / 10
	for _, c := range []struct{ election, heartbeat time.Duration }{{40, 3}, {10, 1}} {
		cluster := &api.ClusterRecord{Id: "c1", SpecJson: fmt.Appendf(nil, `{"Raft":{"ElectionTick":%d,"HeartbeatTick":%d}}`, c.election, c.heartbeat)}
		if _, _, err := m.store.Batch(within(t), []*api.Txn{{Changes: []*api.Change{{Kind: &api.Change_PutCluster{PutCluster: cluster}}}}}); err != nil {
			t.Fatal(err)
		}
		if err := m.applySettings(); err != nil {
			t.Fatal(err)
		}
		m.pulse(time.Now())
		if got := m.raft.ReloadableConfig(); got.HeartbeatTimeout/10 != c.heartbeat*tick || got.ElectionTimeout != m.cfg.Timing.Election*c.election/10 {
			t.Errorf("ticks %d: the leader has %+v", c, got)
		}
		if got := m.applyTicks(raft.Follower); got != c.election*tick {
			t.Errorf("ticks %d: a follower waits for %s", c, got)
		}
	}
}
