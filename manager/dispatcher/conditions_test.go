package dispatcher_test

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

func TestConditionsInRecords(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("a", "b", "c")
		peers := map[string]*peer{}
		for _, name := range []string{"a", "b", "c"} {
			peers[name] = l.dial(name).hello(&api.Hello{RpcAddr: name, Hostname: name})
			defer peers[name].cancel()
		}
		say := func(name string, list ...*api.NodeCondition) {
			peers[name].send(&api.AgentMessage{Kind: &api.AgentMessage_Conditions{Conditions: &api.NodeConditions{List: list}}})
		}
		expect := func(when string, count int, unfit bool) {
			t.Helper()
			time.Sleep(200 * time.Millisecond)
			l.store.View(func(tx store.ReadTx) {
				if got := tx.Node(id("a")).Conditions(); len(got) != count || got.Unfit() != unfit {
					t.Errorf("%s: %d conditions and unfit %v, want %d and %v", when, len(got), got.Unfit(), count, unfit)
				}
			})
		}
		full := &api.NodeCondition{Kind: api.NodeCondition_DISK_FULL, Detail: "full"}

		say("a", full)
		expect("its disk is full", 1, true)

		say("a", &api.NodeCondition{Kind: api.NodeCondition_OVERLAY_BLOCKED}, &api.NodeCondition{Kind: 99})
		expect("kinds that are not the node's to judge", 0, false)
		say("a", full, full)
		expect("one node of three", 1, true)
		say("b", full)
		expect("two nodes of three", 1, false)
		say("b")
		expect("the other one has recovered", 1, true)

		defer l.dial("a").hello(&api.Hello{RpcAddr: "a", Hostname: "a", Conditions: api.Conditions{full}}).cancel()
		expect("a new session with the condition", 1, true)
		defer l.dial("a").hello(&api.Hello{RpcAddr: "a", Hostname: "a"}).cancel()
		expect("a new session without it", 0, false)
	})
}
