package dispatcher_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/store"
)

func TestTheLastEndpointLingers(t *testing.T) {
	type labels = map[string]string
	const never = -1

	for _, tt := range []struct {
		name, grace string
		labels      labels
		otherServes int // in which second after the node was marked down
		want        int // seconds
	}{
		{name: "the default grace", otherServes: never, want: 10},
		{name: "no grace", grace: "0s", otherServes: never},
		{name: "a short grace", grace: "4s", otherServes: never, want: 4},
		{name: "a long grace", grace: "1h", otherServes: never, want: 10},
		{name: "the service's grace", grace: "0s", labels: labels{"skein.node.down-grace": "6s"}, otherServes: never, want: 6},
		{name: "a short hold", grace: "10s", labels: labels{"skein.hold.timeout": "2s"}, otherServes: never, want: 2},
		{name: "a member", grace: "10s", labels: labels{memberset.Label: "db"}, otherServes: never},
		{name: "another replica serves", grace: "10s"},
		{name: "a replacement serves", grace: "10s", otherServes: 3, want: 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				if tt.grace != "" {
					l.changeCluster(func(c *api.ClusterRecord) {
						c.SpecJson = fmt.Appendf(nil, `{"Labels":{"skein.node.down-grace":%q}}`, tt.grace)
					})
				}
				l.node("w1", "w2")
				tasks := l.tasks("web", "w1", "w2")

				r := &replacement{peer: l.dial("w1").hello(&api.Hello{FeatureLevel: api.FeatureLevel})}
				defer r.cancel()
				r.changeSpec(func(s *swarm.ServiceSpec) {
					s.Labels = tt.labels
					s.Mode.Replicated = &swarm.ReplicatedService{}
				})

				l.apply(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: tasks[1], NodeId: id("w2"), State: uint32(api.TaskRunning)}}})
				endpointIn(r.peer, "ready", tasks[1])
				l.apply(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id("w2"), State: "down"}}})

				for second := range tt.want + 1 {
					if second == tt.otherServes {
						r.report(running(tasks[0]))
					}

					time.Sleep(time.Second / 2)
					if lost := r.hasLost(tasks[1]); lost != (second == tt.want) {
						l.t.Fatalf("in second %d, the endpoint is lost: %t", second, lost)
					}
					time.Sleep(time.Second / 2)
				}
			})
		})
	}
}

// hasLost reads all that the leader has sent.
func (r *replacement) hasLost(task string) (lost bool) {
	r.beats++
	r.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{Sequence: r.beats}}})

	return until(r.peer, "heartbeat", func(m *api.ManagerMessage) (bool, bool) {
		for _, e := range m.GetTable().GetEndpoints() {
			lost = lost || e.TaskId == task && e.State == "lost"
		}
		return lost, m.GetHeartbeat().GetSequence() == r.beats
	})
}

func TestAFarNodeGetsItsTimeToFindTheLeader(t *testing.T) {
	bubble(t, func(l *lab) {
		far := &api.NodeRecord{Id: id("far"), Hostname: "far", Role: "worker", Availability: "active", Delay: &api.NodeDelay{Millis: 120}}
		l.apply(&api.Change{Kind: &api.Change_PutNode{PutNode: far}})

		isDown := func() (down bool) {
			l.store.View(func(tx store.ReadTx) { down = tx.Node(id("far")).Status.GetState() == "down" })
			return down
		}

		time.Sleep(10 * time.Second)
		early := isDown()

		time.Sleep(2 * time.Second)
		if early || !isDown() {
			l.t.Errorf("it is down after 10 s: %t, and after 12 s: %t; want it after 5 s and 50 round trips", early, isDown())
		}
	})
}
