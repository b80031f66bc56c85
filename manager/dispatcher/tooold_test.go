package dispatcher_test

import (
	"cmp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/manager/store/encryption"
)

const tooOldLevel = api.MinLevel - 1

// oldWorker is an agent that is too old, with one running task. It keeps what it is sent, and beats until it is stopped.
type oldWorker struct {
	*lab
	task string

	peer *peer
	stop func()

	mu       sync.Mutex
	received []*api.ManagerMessage
}

func withOldWorker(t *testing.T, test func(*oldWorker)) {
	bubble(t, func(l *lab) {
		// One write, because the leader would take a record without a level for a node that is joining.
		l.apply(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
			Id: id("old"), Hostname: "old", Role: "worker", Availability: "active", RpcAddr: "old", FeatureLevel: tooOldLevel,
		}}})

		w := &oldWorker{lab: l, task: l.tasks("web", "old")[0]}
		w.connect(tooOldLevel)
		defer func() { w.stop() }()
		test(w)
	})
}

func (l *lab) changeNode(name string, change func(*api.NodeRecord)) {
	n := proto.CloneOf(l.record(name))
	change(n)
	l.apply(&api.Change{Kind: &api.Change_PutNode{PutNode: n}})
}

// connect begins a session, and returns when the leader has handled it.
func (w *oldWorker) connect(level uint32) {
	p := w.dial("old").hello(&api.Hello{Hostname: "old", FeatureLevel: level, Statuses: []*api.TaskReport{running(w.task)}})
	stopped := make(chan struct{})

	var wg sync.WaitGroup
	wg.Go(func() {
		for m, err := p.s.Recv(); err == nil; m, err = p.s.Recv() {
			w.mu.Lock()
			w.received = append(w.received, m)
			w.mu.Unlock()
		}
	})
	wg.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Second):
				_ = p.s.Send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{}}})
			}
		}
	})

	w.peer = p
	w.stop = sync.OnceFunc(func() {
		close(stopped)
		p.cancel()
		wg.Wait()
	})
	time.Sleep(1500 * time.Millisecond)
}

// expectSent fails unless exactly these of the kinds "assignments" and "tables" have arrived, beside credentials and managers.
func (w *oldWorker) expectSent(want string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()

	has := map[string]bool{}
	for _, m := range w.received {
		has["credentials"] = has["credentials"] || m.GetCredentials() != nil
		has["managers"] = has["managers"] || m.GetManagers() != nil
		has["assignments"] = has["assignments"] || m.GetAssignments() != nil
		has["tables"] = has["tables"] || m.GetTable() != nil
	}

	for kind, arrived := range has {
		if arrived != strings.Contains("credentials managers "+want, kind) {
			w.t.Errorf("%s sent: %v", kind, arrived)
		}
	}
}

func TestAWorkerThatIsTooOld(t *testing.T) {
	for _, tt := range []struct {
		name      string
		then      func(*oldWorker)
		wantState string
		wantSent  string
	}{
		{name: "is held beyond the time of a partition", wantState: "unknown", then: func(*oldWorker) { time.Sleep(time.Hour) }},
		{name: "hears of no new task", wantState: "unknown", then: func(w *oldWorker) { w.tasks("other", "old") }},
		{name: "stays held when it renews its certificate", wantState: "unknown", then: func(w *oldWorker) {
			w.peer.send(&api.AgentMessage{Kind: &api.AgentMessage_Tls{Tls: &api.NodeTLS{NotAfter: 1}}})
		}},
		{name: "goes down when it falls silent", wantState: "down", then: func(w *oldWorker) {
			w.stop()
			time.Sleep(10 * time.Second)
		}},
		{name: "is held again when it returns", wantState: "unknown", then: func(w *oldWorker) {
			w.stop()
			time.Sleep(10 * time.Second)
			w.connect(tooOldLevel)
		}},
		{name: "hears of its tasks once it is drained", wantState: "unknown", wantSent: "assignments", then: func(w *oldWorker) {
			w.changeNode("old", func(n *api.NodeRecord) { n.Availability = "drain" })
			time.Sleep(time.Second)
			w.stop()
			w.connect(tooOldLevel)
		}},
		{name: "is ready once it is upgraded", wantState: "ready", wantSent: "assignments tables", then: func(w *oldWorker) {
			w.stop()
			w.connect(api.MinLevel)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withOldWorker(t, func(w *oldWorker) {
				tt.then(w)
				time.Sleep(time.Second)

				rec := w.record("old")
				if rec.Status.State != tt.wantState || rec.AwaitsUpgrade() != (tt.wantState == "unknown") {
					w.t.Errorf("its status is %v, want the state %s", rec.Status, tt.wantState)
				}
				if got := w.lab.task(w.task).State; got != api.TaskRunning {
					w.t.Errorf("its task is %v", got)
				}
				w.expectSent(tt.wantSent)
			})
		})
	}
}

func TestTasksOfAHeldWorkerKeepTheirTrafficAndDrainsDoNotWaitForIt(t *testing.T) {
	withOldWorker(t, func(w *oldWorker) {
		w.node("new")
		other := w.tasks("other", "new")[0]
		p := w.dial("new").hello(&api.Hello{FeatureLevel: api.FeatureLevel, Statuses: []*api.TaskReport{running(other)}})
		defer p.cancel()
		endpointIn(p, "ready", w.task)

		w.apply(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{other}, Desired: uint32(api.TaskShutdown)}}})
		p.ack(id("net"), endpointIn(p, "draining", other))
		assignment(p, other, isDrained)
	})
}

func TestASwitchOfEncryptionWaitsForAHeldWorker(t *testing.T) {
	withOldWorker(t, func(w *oldWorker) {
		w.changeCluster(func(c *api.ClusterRecord) { c.SpecJson = []byte(`{"Labels":{"skein.encryption":"on"}}`) })
		time.Sleep(5 * time.Second)

		w.store.View(func(tx store.ReadTx) {
			if got := encryption.Of(tx); got != api.Encryption_STARTING {
				w.t.Errorf("encryption is %v", got)
			}
		})
	})
}

func TestANodeThatIsTooOldCannotJoin(t *testing.T) {
	bubble(t, func(l *lab) {
		l.node("joiner")

		// It asks more often than a member may, and must read the same cause each time.
		for range 20 {
			_, err := l.dial("joiner").hello(&api.Hello{Hostname: "joiner", FeatureLevel: tooOldLevel}).s.Recv()
			if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "install "+api.PreviousRelease) {
				t.Fatalf("its first message is the error %v", err)
			}
			time.Sleep(500 * time.Millisecond)
		}

		time.Sleep(10 * time.Second)
		if rec := l.record("joiner"); rec != nil {
			t.Errorf("its record stays: %v", rec)
		}
	})
}

func TestHoldTooOld(t *testing.T) {
	for _, tt := range []struct {
		name     string
		level    uint32
		state    string
		role     string
		wantHeld bool
	}{
		{name: "too old", level: tooOldLevel, state: "ready", wantHeld: true},
		{name: "a manager whose hello is yet to come", level: tooOldLevel, state: "ready", role: api.RoleManager},
		{name: "too old and down", level: tooOldLevel, state: "down"},
		{name: "of the previous release", level: api.MinLevel, state: "ready"},
		{name: "never heard of", state: "unknown"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				l.node("n")
				l.changeNode("n", func(n *api.NodeRecord) {
					n.FeatureLevel = tt.level
					n.Status = &api.NodeStatus{State: tt.state}
					n.Role = cmp.Or(tt.role, api.RoleWorker)
				})

				l.store.View(func(tx store.ReadTx) {
					if isHeld := dispatcher.HoldTooOld(tx) != nil; isHeld != tt.wantHeld {
						t.Errorf("held: %v", isHeld)
					}
				})
			})
		})
	}
}
