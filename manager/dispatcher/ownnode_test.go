package dispatcher_test

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

// TestOwnNode: the leader's node stays ready with the beats that it was asked for, and is down without them, also after a time alone.
func TestOwnNode(t *testing.T) {
	for _, end := range []string{"its session ends", "another node joins"} {
		bubble(t, func(l *lab) {
			want := func(node, state string) {
				l.store.View(func(tx store.ReadTx) {
					if got := tx.Node(id(node)).Status.GetState(); got != state {
						t.Errorf("%s: node %s is %s, want %s", end, node, got, state)
					}
				})
			}
			l.node("m")
			own := l.dial("m").hello(&api.Hello{Hostname: "m"})
			defer own.cancel()
			w := until(own, "welcome", func(m *api.ManagerMessage) (*api.Welcome, bool) { return m.GetWelcome(), m.GetWelcome() != nil })
			beat := func(n int) {
				for range n {
					time.Sleep(time.Duration(w.HeartbeatMillis+200) * time.Millisecond)
					own.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
				}
				want("m", "ready")
			}
			if beat(20); end == "its session ends" {
				own.cancel()
				time.Sleep(44 * time.Second) // the judge runs there
				want("m", "ready")
				time.Sleep(3 * time.Second)
			} else {
				l.node("w")
				defer l.dial("w").hello(&api.Hello{Hostname: "w"}).cancel()
				beat(2)
				want("w", "down")
				time.Sleep(time.Duration(w.LeaseMillis+500) * time.Millisecond)
			}
			want("m", "down")
		})
	}
}
