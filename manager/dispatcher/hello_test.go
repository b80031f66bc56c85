package dispatcher_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"skein/manager/api"
)

func TestEveryTableThatANodeDoesNotNeedIsTakenBack(t *testing.T) {
	network := id("net")
	digest := []*api.TableDigest{{Table: network, Digest: 7}}

	tests := []struct {
		name  string
		hello *api.Hello
	}{
		{name: "applied", hello: &api.Hello{Tables: digest, Acks: []*api.TableAck{{Table: network, Version: 1}}}},
		{name: "read from disk, and not applied yet", hello: &api.Hello{Tables: digest}},
		{name: "applied, without a digest", hello: &api.Hello{Acks: []*api.TableAck{{Table: network, Version: 1}}}},
		{name: "newer than a restored state", hello: &api.Hello{Tables: digest, Acks: []*api.TableAck{{Table: network, Version: 1 << 40}}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("w1", "w2")
				l.tasks("web", "w2")
				synctest.Wait()

				p := l.dial("w1").hello(test.hello)
				defer p.cancel()

				if update := table(p, network); !update.Gone {
					t.Errorf("a node without a task on the network got %v", update)
				}
			})
		})
	}
}

func TestTheKeyInAHelloReachesTheTables(t *testing.T) {
	key := bytes.Repeat([]byte{9}, 32)
	hasKey := func(n *api.NodeEndpoint) bool { return len(n.Keys) == 1 && bytes.Equal(n.Keys[0].PublicKey, key) }

	for _, outcome := range commitOutcomes {
		t.Run(outcome.name, func(t *testing.T) {
			withHeldCommits(t, func(h *heldCommits) {
				h.agent = h.dial("w1").hello(&api.Hello{Hostname: "w1", Crypt: &api.NodeCrypt{Keys: []*api.CryptKey{{PublicKey: key, Port: 1}}}})
				defer h.agent.cancel()
				synctest.Wait()

				// What the node says next must not replace the hello, whose write may have to be repeated.
				delayField.say(h, 1)
				for range 3 {
					h.end(outcome)
				}
				h.commitAll()

				until(h.agent, "a table with the key", func(m *api.ManagerMessage) (bool, bool) {
					return true, slices.ContainsFunc(m.GetTable().GetNodes(), hasKey)
				})
			})
		})
	}
}

// A daemon that has just started applies the tables from its disk while it says hello, and acknowledges each version only once.
func TestAnAcknowledgementBeforeTheGreetingCounts(t *testing.T) {
	tests := []struct {
		name   string
		ahead  uint64
		counts bool
	}{
		{name: "the current version", counts: true},
		{name: "newer than a restored state", ahead: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("w1")
				l.tasks("web", "w1")
				network := id("net")

				before := l.dial("w1").hello(&api.Hello{})
				stored := table(before, network)
				before.cancel()

				p := l.dial("w1").hello(&api.Hello{Tables: []*api.TableDigest{{Table: network, Digest: stored.Digest}}})
				defer p.cancel()
				p.ack(network, stored.Version+test.ahead)
				table(p, network)

				status, err := l.d.NetStatus(l.ctx)
				if err != nil {
					t.Fatal(err)
				}

				row := status.Rows[slices.IndexFunc(status.Rows, func(row *api.NetStatusRow) bool { return row.Table == network })]
				if isCounted := row.Applied != 0; isCounted != test.counts {
					t.Errorf("applied is %d of %d; the acknowledgement should count: %v", row.Applied, row.Desired, test.counts)
				}
			})
		})
	}
}
