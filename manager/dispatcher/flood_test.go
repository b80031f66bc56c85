package dispatcher_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"skein/manager/api"
)

// Tasks of a network with 40 nodes become ready, all within a second or one after another. The others stay in "starting".
func TestFloodOfEndpointsGoesInFewDeltas(t *testing.T) {
	for _, c := range []struct {
		tasks, mostDeltas         int
		stalled, apart, mostDelay time.Duration
	}{
		{tasks: 200, apart: 5 * time.Millisecond, mostDeltas: 6, mostDelay: time.Second},
		{tasks: 20, apart: 5 * time.Millisecond, mostDeltas: 3, mostDelay: time.Second},
		{tasks: 1, apart: 50 * time.Millisecond, mostDeltas: 1},
		{tasks: 10, stalled: 10 * time.Second, apart: 50 * time.Millisecond, mostDeltas: 10, mostDelay: 50 * time.Millisecond},
	} {
		bubble(t, func(l *lab) {
			var nodes []string
			for i := range 40 {
				nodes = append(nodes, fmt.Sprint("w", i))
			}
			l.node(nodes...)
			tasks := l.tasks("web", slices.Repeat(nodes, 5)...)
			var peers []*peer
			for _, n := range nodes {
				peers = append(peers, l.dial(n).hello(&api.Hello{}))
			}
			for _, p := range peers {
				defer p.cancel()
				table(p, id("net"))
			}
			for range c.stalled / time.Second {
				time.Sleep(time.Second)
				for _, p := range peers {
					p.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
				}
			}
			for i, task := range tasks[:c.tasks] {
				time.Sleep(c.apart)
				peers[i%len(peers)].report(running(task))
			}
			last, deltas := time.Now(), 0
			for ready := 0; ready < c.tasks; deltas++ {
				ready += len(table(peers[0], id("net")).Endpoints)
			}
			if deltas > c.mostDeltas || time.Since(last) > c.mostDelay {
				t.Errorf("%+v: %d deltas, the last after %v", c, deltas, time.Since(last))
			}
		})
	}
}
