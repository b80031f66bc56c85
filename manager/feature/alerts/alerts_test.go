package alerts

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/certificate"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/apps"
	"skein/manager/feature/cron"
	"skein/manager/feature/metrics"
	"skein/manager/feature/webhook"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// world is a cluster with node n, service web and a receiver, under virtual time.
type world struct {
	server
	t                         *testing.T
	events                    chan string
	diskPercent, fewer        atomic.Int64             // 0 percent is unknown; fewer managers than three
	life                      time.Duration            // of tasks; 0: for ever
	succeeds                  bool                     // a task, at the end of its life
	view                      apps.LeaderView          // without the quorum
	eachSecond                func()                   // may be nil
	failures                  map[string]reason.Reason // why each task of a service fails as soon as it runs
	failing, requests, failed atomic.Uint64            // of ten requests a second; both counts in this term
	killed                    atomic.Int64             // Unix time; negative: not measured
}

func simulate(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		s, proposer := storetest.New()
		proposer.SetClock(time.Now)
		w := &world{t: t, events: make(chan string, 1000)}
		w.Env = feature.Env{Store: s, Log: slog.Default()}
		w.latestText = new(sync.Map)
		w.judge = &apps.Judge{
			Store:         s,
			Open:          func(string) int { return 0 },
			FailedLookups: func(string) []string { return nil },
			MetricError:   func(string) error { return nil },
			Log:           func(context.Context, string, string, time.Time) []string { return nil },
		}
		w.judge.View = func() apps.LeaderView {
			view := w.view
			view.Quorum = metrics.Quorum{Voters: 3, Reachable: 3 - int(w.fewer.Load())}
			return view
		}
		w.judge.Disk = func(string) (int64, int64) { return w.diskPercent.Load(), 100 * min(w.diskPercent.Load(), 1) }
		w.judge.Counted = func() map[string]route.Counters {
			return map[string]route.Counters{"web": {Requests: w.requests.Load(), Errors: w.failed.Load()}}
		}
		w.judge.LastKill = func(string) (time.Time, bool) { return time.Unix(w.killed.Load(), 0), w.killed.Load() >= 0 }
		storetest.NewCluster(t, nil).View(func(tx store.ReadTx) { w.commit(&api.Change{Kind: &api.Change_PutCluster{PutCluster: tx.Cluster()}}) })
		w.node("n", "ready")
		w.commit(receivers.Put("chat", alert.Receiver{URL: "https://chat.test"}), receivers.Put("deaf", alert.Receiver{URL: "https://deaf.test", Kinds: []string{"none"}}))
		w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{
			Id: "web", SpecJson: []byte(`{"Name":"web","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"app"}}}`),
		}}})
		go Publish(t.Context(), s, func(m events.Message) { w.events <- fmt.Sprint(m.Action, " ", m.Actor.Attributes["kind"]) })
		test(w)
	})
}

func (w *world) commit(changes ...*api.Change) { storetest.Commit(w.t, w.Store, changes...) }

func (w *world) node(id, state string) {
	w.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Hostname: id, Role: api.RoleWorker, Availability: "active", FeatureLevel: api.FeatureLevel}}},
		&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: state}}})
}

// term lets a new leader work for a time, and checks the events.
func (w *world) term(length time.Duration, want ...string) {
	w.t.Helper()
	if got := w.work(length); !slices.Equal(got, want) {
		w.t.Fatalf("events %q, want %q", got, want)
	}
}

// work lets a new leader work for a time, and returns the events.
func (w *world) work(length time.Duration) []string {
	ctx, cancel := context.WithCancel(w.t.Context())
	var all sync.WaitGroup
	for _, c := range orchestrator.Controllers(nil) {
		all.Go(func() { _ = loop.Run(ctx, w.Store, c) })
	}
	w.requests.Store(0)
	w.failed.Store(0)
	all.Go(func() { _ = w.judge.Feature().Lead(ctx) })
	all.Go(func() { _ = cron.New(w.Env).Lead(ctx) })
	all.Go(func() { _ = w.lead(ctx) })
	for range length / time.Second {
		w.runTasks()
		if w.eachSecond != nil {
			w.eachSecond()
		}
		w.requests.Add(10)
		w.failed.Add(w.failing.Load())
		synctest.Sleep(time.Second)
	}
	cancel()
	all.Wait()
	var got []string
	for len(w.events) > 0 {
		got = append(got, <-w.events)
	}
	return got
}

func (w *world) runTasks() {
	synctest.Wait()
	var tasks []*store.Task
	w.Store.View(func(tx store.ReadTx) { tasks = tx.Tasks() })
	for _, t := range tasks {
		report := &api.TaskReport{TaskId: t.ID, NodeId: t.NodeID, State: uint32(api.TaskRunning)}
		switch why, fails := w.failures[t.ServiceID]; {
		case t.State == api.TaskRunning && why.Code == reason.RouteUnreachable: // Such a task keeps running.
			report.Err, report.Reason = "it listens on 127.0.0.1 only", why.Encode()
		case t.State == api.TaskRunning && t.Status.GetErr() != "": // It has opened its port.
		case t.State == api.TaskRunning && fails:
			report.State, report.Err, report.Reason = uint32(api.TaskFailed), "it failed", why.Encode()
		case t.State == api.TaskRunning && w.life > 0 && time.Since(time.Unix(0, t.Started)) >= w.life:
			if report.State = uint32(api.TaskComplete); !w.succeeds {
				report.State, report.Err = uint32(api.TaskFailed), "exit 1"
			}
		case t.State != api.TaskAssigned || t.Desired != api.TaskRunning || t.StartAfter > time.Now().UnixNano():
			continue
		}
		w.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
	}
}

func (w *world) messages() (n int) {
	w.Store.View(func(tx store.ReadTx) { n = len(store.Collection[webhook.Message]("webhooks").Names(tx, "")) })
	return n
}

func TestFiresAndResolvesOnceAcrossLeaders(t *testing.T) {
	const begin, undecided, end = 0, 1, 2
	for name, set := range map[string]func(w *world, phase int){
		"node-down":           func(w *world, phase int) { w.node("other", []string{"down", "unknown", "ready"}[phase]) },
		"disk near the limit": func(w *world, phase int) { w.diskPercent.Store([]int64{90, 88, 86}[phase]) },
		"disk not measured":   func(w *world, phase int) { w.diskPercent.Store([]int64{99, 0, 50}[phase]) },
		"quorum-margin":       func(w *world, phase int) { w.fewer.Store([]int64{1, 1, 0}[phase]) },
		"node-unfit": func(w *world, phase int) {
			w.node("other", []string{"ready", "unknown", "ready"}[phase])
			if phase == begin {
				status := &api.NodeStatus{NodeId: "other", State: "ready", Conditions: api.Conditions{{Kind: api.NodeCondition_DISK_FAILED}}}
				w.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
			}
		},
		"node-too-old": func(w *world, phase int) {
			status := &api.NodeStatus{NodeId: "other", State: "unknown", HeldUntil: api.HeldUntilUpgraded}
			w.node("other", "ready")
			if phase != end {
				w.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
			}
		},
		"volume-split": func(w *world, phase int) {
			w.twoCopies([]volume.State{volume.Ready, volume.Ready, volume.Spare}[phase])
		},
		"crash-loop after time": func(w *world, phase int) { w.life = []time.Duration{2, 4, 0}[phase] * time.Minute },
		"requests":              func(w *world, phase int) { w.failing.Store([]uint64{10, 1, 0}[phase]) },
		"memory":                func(w *world, phase int) { w.killed.Store([]int64{time.Now().Unix(), -1, 0}[phase]) },
		"certificate": func(w *world, phase int) {
			left := []time.Duration{time.Hour, -time.Hour, 90 * day}[phase]
			w.commit(store.Collection[certificate.Details]("own-certificates").Put("a.test", certificate.Details{NotBefore: time.Now().Add(-90 * day), NotAfter: time.Now().Add(left)}))
		},
		"failed-deploy": func(w *world, phase int) {
			state := []project.State{project.RolledBack, project.Running, project.Succeeded}[phase]
			w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "shop", SpecJson: []byte(
				`{"Name":"shop_a","Labels":{"com.docker.stack.namespace":"shop"},"Mode":{"Replicated":{"Replicas":0}},"TaskTemplate":{"ContainerSpec":{}}}`)}}})
			w.commit(store.Collection[map[string][]int]("stacks").Put("shop", map[string][]int{"Revisions": {1}}),
				store.Collection[project.Deploy]("deploys").Put("shop.1", project.Deploy{Verdict: project.Verdict{State: state}, Ended: time.Now()}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				kind, _, _ := strings.Cut(name, " ")
				w.term(time.Minute)
				set(w, begin)
				w.term(10*time.Minute, "firing "+kind)
				w.term(time.Minute)
				set(w, undecided)
				w.term(10 * time.Minute)
				set(w, end)
				w.term(10*time.Minute, "resolved "+kind)
				idle := w.Store.Version()
				if w.term(time.Minute); w.messages() != 2 || w.Store.Version() != idle {
					w.t.Errorf("%d messages, want 2; %d writes while idle", w.messages(), w.Store.Version()-idle)
				}
			})
		})
	}
}

func TestBriefTroubleIsNoNews(t *testing.T) {
	simulate(t, func(w *world) {
		w.eachSecond = func() { w.fewer.Store(int64(1 - time.Now().Second()/10%2)) }
		w.term(5 * time.Minute)
	})
}

func TestManyAlertsAreBoundedAndShareMessages(t *testing.T) {
	simulate(t, func(w *world) {
		for i := range maxOfKind + 10 {
			w.node(fmt.Sprint("n", i), "down")
		}
		if w.term(2*time.Minute, slices.Repeat([]string{"firing node-down"}, maxOfKind)...); w.messages() != maxOfKind/maxPerTick {
			w.t.Errorf("%d messages", w.messages())
		}
	})
}

func TestReceiversKeepTheirSecrets(t *testing.T) {
	s := server{Env: feature.Env{Store: storetest.NewCluster(t, nil)}}
	for body, want := range map[string]string{
		`{"URL":"https://h.test/secret?secret"}`:                               "https://h.test",
		`{"URL":"smtp://me:secret@h.test:25","From":"a@x","To":["b@x"]}`:       "smtp://h.test:25",
		`{"URL":"smtp://me:secret@h.test"}`:                                    "needs --from",
		`{"URL":"smtp://me:1/secret@h.test","From":"a@x","To":["b@x"]}`:        "percent-encode",
		`{"URL":"smtp://me:secret@h.test","From":"a@x","To":["b@x\nCc: c@x"]}`: "want NAME@DOMAIN",
		`{"URL":"https://h.test/secret#format=teams"}`:                         "https://h.test#format=teams",
		`{"URL":"https://h.test/secret#format=team"}`:                          "want one of json",
		`{"URL":"https://h.test/secret","Insecure":true}`:                      "a webhook takes neither",
		`{"URL":"smtp://h.test","From":"a@x","To":["b@x"],"Root":"secret"}`:    "want a certificate",
		`{"URL":"h.test/secret"}`:                                              "invalid URL",
		`{"URL":"https://h.test/secret","Kinds":["disc"]}`:                     "want one of",
	} {
		_, err := endpoint.BindBody(endpoint.SetReceiver, s.setReceiver).Handle(t.Context(), feature.Request{Ref: "ops", Body: []byte(body)})
		list, _ := s.listReceivers(t.Context(), feature.Request{})
		if got := fmt.Sprint(err, list); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}
