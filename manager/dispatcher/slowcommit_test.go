package dispatcher_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
)

// commitOutcome is how a held commit ends.
type commitOutcome struct {
	name             string
	applied, answers bool
}

var (
	committed      = commitOutcome{name: "committed", applied: true, answers: true}
	commitLost     = commitOutcome{name: "lost"}
	commitOutcomes = []commitOutcome{committed, commitLost, {name: "committed without an answer", applied: true}}
)

// heldCommits is a leader with one node and one task, whose commits each wait for the test.
type heldCommits struct {
	*lab
	agent    *peer
	taskID   string
	outcomes chan commitOutcome
}

func withHeldCommits(t *testing.T, test func(*heldCommits)) {
	bubble(t, func(l *lab) {
		l.node("w1")

		h := &heldCommits{lab: l, taskID: l.tasks("web", "w1")[0], outcomes: make(chan commitOutcome)}
		l.store.SetProposer(h)
		h.connect()
		h.commitAll()
		test(h)
	})
}

func (h *heldCommits) Propose(ctx context.Context, txns []*api.Txn) (index uint64, results []error, err error) {
	var outcome commitOutcome
	select {
	case outcome = <-h.outcomes:
	case <-ctx.Done():
	}

	if outcome.applied {
		index, results, err = h.log.Propose(ctx, txns)
	}
	if !outcome.answers {
		err = errors.New("whether it was done is unknown")
	}
	return index, results, err
}

func (h *heldCommits) connect() {
	h.agent = h.dial("w1").hello(&api.Hello{Hostname: "w1", RpcAddr: "w1"})
	h.t.Cleanup(h.agent.cancel)
	synctest.Wait()
}

func (h *heldCommits) say(m *api.AgentMessage) {
	h.agent.send(m)
	synctest.Wait()
}

// end ends the next commit, and reports whether one came. The wait is in virtual time, and outlasts the pause before a retry.
func (h *heldCommits) end(outcome commitOutcome) bool {
	defer synctest.Wait()

	select {
	case h.outcomes <- outcome:
		return true
	case <-time.After(200 * time.Millisecond):
		return false
	}
}

func (h *heldCommits) commitAll() (entries int) {
	for h.end(committed) {
		entries++
	}
	return entries
}

// reportedField is something that a node can report with different values, which are numbered.
type reportedField struct {
	name string
	say  func(h *heldCommits, value uint32)
	has  func(h *heldCommits, value uint32) bool
}

func taskField(name string, set func(*api.TaskReport, uint32)) reportedField {
	report := func(h *heldCommits, value uint32) *api.TaskReport {
		r := running(h.taskID)
		r.NodeId = id("w1")
		set(r, value)
		return r
	}

	return reportedField{
		name: name,
		say: func(h *heldCommits, value uint32) {
			h.agent.report(report(h, value))
			synctest.Wait()
		},
		has: func(h *heldCommits, value uint32) bool { return proto.Equal(h.task(h.taskID).Status, report(h, value)) },
	}
}

var (
	errorField = taskField("error", func(r *api.TaskReport, v uint32) { r.Err = fmt.Sprint(v) })
	taskFields = []reportedField{
		errorField,
		taskField("message", func(r *api.TaskReport, v uint32) { r.Message = fmt.Sprint(v) }),
		taskField("container", func(r *api.TaskReport, v uint32) { r.ContainerId = fmt.Sprint(v) }),
		taskField("pid", func(r *api.TaskReport, v uint32) { r.Pid = int32(v) }),
		taskField("exit code", func(r *api.TaskReport, v uint32) { r.ExitCode = int32(v) }),
		taskField("ports", func(r *api.TaskReport, v uint32) { r.Ports = []*api.PortConfig{{Target: 80, Published: v}} }),
	}
)

var delayField = reportedField{
	name: "delay",
	say: func(h *heldCommits, v uint32) {
		h.say(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{Delay: &api.NodeDelay{Millis: v}}}})
	},
	has: func(h *heldCommits, v uint32) bool { return h.record("w1").Delay.GetMillis() == v },
}

var nodeFields = []reportedField{delayField, {
	name: "conditions",
	say: func(h *heldCommits, v uint32) {
		list := api.Conditions{{Kind: api.NodeCondition_DISK_FULL, Detail: fmt.Sprint(v)}}
		h.say(&api.AgentMessage{Kind: &api.AgentMessage_Conditions{Conditions: &api.NodeConditions{List: list}}})
	},
	has: func(h *heldCommits, v uint32) bool {
		return h.record("w1").Conditions().Find(api.NodeCondition_DISK_FULL).GetDetail() == fmt.Sprint(v)
	},
}, {
	name: "addresses",
	say: func(h *heldCommits, v uint32) {
		h.say(&api.AgentMessage{Kind: &api.AgentMessage_Addrs{Addrs: &api.NodeAddrs{Addrs: []string{fmt.Sprint("192.0.2.", v)}}}})
	},
	has: func(h *heldCommits, v uint32) bool {
		return slices.Contains(h.record("w1").Addrs, fmt.Sprint("192.0.2.", v))
	},
}, {
	name: "keys",
	say: func(h *heldCommits, v uint32) {
		keys := []*api.CryptKey{{PublicKey: bytes.Repeat([]byte{byte(v)}, 32), Port: 1}}
		h.say(&api.AgentMessage{Kind: &api.AgentMessage_Crypt{Crypt: &api.NodeCrypt{Keys: keys}}})
	},
	has: func(h *heldCommits, v uint32) bool {
		keys := h.record("w1").Crypt.GetKeys()
		return len(keys) == 1 && keys[0].PublicKey[0] == byte(v)
	},
}, {
	name: "certificate",
	say: func(h *heldCommits, v uint32) {
		h.say(&api.AgentMessage{Kind: &api.AgentMessage_Tls{Tls: &api.NodeTLS{NotAfter: int64(v)}}})
	},
	has: func(h *heldCommits, v uint32) bool { return h.record("w1").Tls.GetNotAfter() == int64(v) },
}}

func TestAValueThatChangesBackDuringACommitIsStored(t *testing.T) {
	for _, field := range slices.Concat(taskFields, nodeFields) {
		for _, outcome := range commitOutcomes {
			t.Run(field.name+"/"+outcome.name, func(t *testing.T) {
				withHeldCommits(t, func(h *heldCommits) {
					field.say(h, 1)
					h.commitAll()

					field.say(h, 2)
					field.say(h, 1)
					if !h.end(outcome) {
						h.t.Error("the change was not written")
					}

					h.commitAll()
					if !field.has(h, 1) {
						h.t.Errorf("the store has %v and %v", h.task(h.taskID).Status, h.record("w1"))
					}
				})
			})
		}
	}
}

func TestTheLastReportsAreStoredAtRest(t *testing.T) {
	fields := append([]reportedField{errorField}, nodeFields...)

	for seed := range uint64(50) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			withHeldCommits(t, func(h *heldCommits) {
				random := rand.New(rand.NewPCG(seed, 0))
				last := map[int]uint32{}
				for range 30 {
					i := random.IntN(len(fields))
					last[i] = 1 + random.Uint32N(2)
					fields[i].say(h, last[i])
					if random.IntN(3) == 0 {
						h.end(commitOutcomes[random.IntN(len(commitOutcomes))])
					}
				}

				h.commitAll()
				for i, value := range last {
					if !fields[i].has(h, value) {
						h.t.Errorf("the store lacks the last report of the %s", fields[i].name)
					}
				}
			})
		})
	}
}

func TestANodeEndsInItsLastState(t *testing.T) {
	goodbye := &api.AgentMessage{Kind: &api.AgentMessage_Goodbye{}}

	for _, tt := range []struct {
		name string
		then func(*heldCommits)
		want string
	}{
		{name: "the batch is lost", want: "down", then: func(h *heldCommits) { h.end(commitLost) }},
		{name: "somebody labels the node", want: "down", then: func(h *heldCommits) {
			rec := proto.CloneOf(h.record("w1"))
			rec.Labels = map[string]string{"zone": "a"}
			if _, _, err := h.log.Propose(h.ctx, []*api.Txn{{Changes: []*api.Change{{Kind: &api.Change_PutNode{PutNode: rec}}}}}); err != nil {
				h.t.Error(err)
			}
		}},
		{name: "it returns", want: "ready", then: func(h *heldCommits) { h.connect() }},
		{name: "it returns, and the batch is lost", want: "ready", then: func(h *heldCommits) {
			h.connect()
			h.end(commitLost)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withHeldCommits(t, func(h *heldCommits) {
				// Behind the first commit, a description and the node's absence gather in one batch.
				delayField.say(h, 1)
				delayField.say(h, 2)
				h.say(goodbye)
				h.end(committed)

				tt.then(h)
				h.commitAll()
				if got := h.record("w1").Status.GetState(); got != tt.want {
					h.t.Errorf("the node is %s, want %s", got, tt.want)
				}
			})
		})
	}
}

func TestARepeatedReportIsNotWritten(t *testing.T) {
	for _, field := range taskFields {
		t.Run(field.name, func(t *testing.T) {
			withHeldCommits(t, func(h *heldCommits) {
				field.say(h, 1)
				h.commitAll()

				h.connect()
				field.say(h, 1)
				if entries := h.commitAll(); entries != 1 {
					h.t.Errorf("%d entries, want only that of the hello", entries)
				}
			})
		})
	}
}

func TestAConfirmedRunTimeOutlastsANewerReport(t *testing.T) {
	withHeldCommits(t, func(h *heldCommits) {
		confirmed := running(h.taskID)
		confirmed.Ran = int64(time.Minute)
		h.agent.report(confirmed)
		errorField.say(h, 1)

		h.commitAll()
		if got := h.task(h.taskID).Status; got.Ran != confirmed.Ran || got.Err == "" {
			h.t.Errorf("the store has %v", got)
		}
	})
}
