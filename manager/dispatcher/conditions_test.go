package dispatcher_test

import (
	"strings"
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

func TestEveryDeclaredConditionIsHeeded(t *testing.T) {
	meanings := map[api.NodeCondition_Kind]struct{ isDropped, preventsStarts bool }{
		api.NodeCondition_UNKNOWN:            {isDropped: true},
		api.NodeCondition_OVERLAY_BLOCKED:    {isDropped: true}, // only the leader may say so
		api.NodeCondition_DISK_FULL:          {preventsStarts: true},
		api.NodeCondition_DISK_STALLED:       {preventsStarts: true},
		api.NodeCondition_DISK_FAILED:        {preventsStarts: true},
		api.NodeCondition_SUPERVISOR_STALLED: {preventsStarts: true},
		api.NodeCondition_MEMORY_LOW:         {},
	}

	for number, name := range api.NodeCondition_Kind_name {
		t.Run(name, func(t *testing.T) {
			kind := api.NodeCondition_Kind(number)
			want, found := meanings[kind]
			if !found {
				t.Error("add the kind to this test: may a node report it, and does it belong in Conditions.PreventStarts?")
			}

			got := recordOfReported(t, &api.NodeCondition{Kind: kind, Detail: "what is wrong"})

			if want.isDropped {
				if len(got) > 0 {
					t.Errorf("the node's record has %q, want nothing", got)
				}
				return
			}
			if !got.Has(kind) || !got.Unfit() || !strings.Contains(got.Verdict(), "what is wrong") {
				t.Fatalf("the node's record has %q, want an unfit node whose verdict names the cause", got)
			}
			if got.PreventStarts() != want.preventsStarts {
				t.Errorf("it prevents starts: %v, want %v", got.PreventStarts(), want.preventsStarts)
			}
		})
	}
}

// recordOfReported returns what the leader records when one node of three reports a condition.
func recordOfReported(t *testing.T, condition *api.NodeCondition) (recorded api.Conditions) {
	bubble(t, func(l *lab) {
		l.node("a", "b", "c")
		defer l.dial("b").hello(&api.Hello{RpcAddr: "b", Hostname: "b"}).cancel()
		defer l.dial("c").hello(&api.Hello{RpcAddr: "c", Hostname: "c"}).cancel()
		defer l.dial("a").hello(&api.Hello{RpcAddr: "a", Hostname: "a", Conditions: api.Conditions{condition}}).cancel()

		time.Sleep(200 * time.Millisecond) // on the bubble's clock, for the leader's write
		l.store.View(func(tx store.ReadTx) { recorded = tx.Node(id("a")).Conditions() })
	})
	return recorded
}
