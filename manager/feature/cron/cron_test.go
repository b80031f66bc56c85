package cron

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/feature"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
)

// TestScripts plays the node of a job that runs each minute. A duration passes, a state ends the oldest live task, and "=" compares the
// runs (state and attempts) and the number of live and of all tasks.
func TestScripts(t *testing.T) {
	for name, script := range map[string]string{
		"ticks":          "59s =:0/0 1s =running1:1/1 complete =succeeded1:0/1 1m failed =succeeded1,failed1:0/2",
		"skip":           "2m =running1,skipped0:1/1",
		"queue":          "overlap=queue 3m =running1,waiting0,skipped0:1/1 complete =succeeded1,running1,skipped0:1/2",
		"replace":        "overlap=replace 2m =failed1,waiting0:1/1 shutdown =failed1,running1:1/2",
		"allow":          "overlap=allow 2m =running1,running1:2/2",
		"retries":        "retries=1 1m failed 4s =running1:0/1 1s =running2:1/2 failed =failed2:0/2",
		"deadline":       "deadline=10s 69s =running1:1/1 1s =failed1:1/1 1m =failed1,waiting0:1/1 shutdown =failed1,running1:1/2",
		"history":        "history=1 1m failed 1m complete 1m complete =failed1,succeeded1:0/2",
		"outage":         "overlap=allow stop 1h lead =running1:1/1",
		"start deadline": "start-deadline=10s stop 80s lead =skipped0:0/0",
		"node down":      "1m down 9s =running1:1/1 1s =failed1:1/1",
		"changed":        "1m history=5 =running1:1/1 complete schedule=@hourly 58m =succeeded1:0/1",
		"mended":         "down 1m history=5 =running1:0/1",
		"frozen":         "freeze 1m =skipped0:0/0 run =skipped0,running1:1/1 run =skipped0,running1,skipped0:1/1",
		"stopped stack":  "stack-stop 90m 30s =:0/0 stack-start =:0/0 30s =running1:1/1",
		"starting stack": "stack-stop 1m stack-starting 90s =:0/0",
		"stopped run":    "1m stack-stop shutdown 1h =skipped1:0/1",
		"stopped retry":  "retries=1 1m failed stop 9s stack-stop lead =skipped1:0/1",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{t: t, store: storetest.NewCluster(t, nil), labels: map[string]string{cronjob.LabelSchedule: "* * * * *", api.StackLabel: "shop"}}
				for _, word := range strings.Fields("ready zone=UTC lead " + script) {
					w.do(word)
					synctest.Wait()
				}
			})
		})
	}
}

type world struct {
	t      *testing.T
	store  *store.Store
	labels map[string]string
	stop   func()
}

func (w *world) do(word string) {
	ends := map[string]api.TaskState{"complete": api.TaskComplete, "failed": api.TaskFailed, "shutdown": api.TaskShutdown}
	key, value, sets := strings.Cut(word, "=")
	switch d, _ := time.ParseDuration(word); {
	case d > 0:
		time.Sleep(d)
	case key == "":
		if got, _ := w.look(); got != value {
			w.t.Fatalf("at %s: got %s, want %s", time.Now().Format(time.TimeOnly), got, value)
		}
	case sets:
		w.label(cronjob.Label+"."+key, value)
	case word == "freeze":
		w.label(api.LabelFreeze, "on")
	case word == "lead":
		var ctx context.Context
		ctx, w.stop = context.WithCancel(w.t.Context())
		for _, c := range append(orchestrator.Controllers(nil), &controller{}) {
			go func() { _ = loop.Run(ctx, w.store, c) }()
		}
	case word == "stop":
		w.stop()
	case word == "stack-stop":
		storetest.Commit(w.t, w.store, stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{"s"}}))
	case word == "stack-starting": // The job still waits for the services that it depends on.
		storetest.Commit(w.t, w.store, stopstate.Records.Put("shop", stopstate.Record{Started: time.Now(), Held: []string{"s"}}))
	case word == "stack-start":
		storetest.Commit(w.t, w.store, stopstate.Records.Put("shop", stopstate.Record{Started: time.Now()}))
	case word == "run":
		if _, err := (server{w.store}).run(w.t.Context(), feature.Request{Ref: "job", Author: api.Author{User: "ann"}}); err != nil {
			w.t.Fatal(err)
		}
	case ends[word] != 0:
		_, live := w.look()
		storetest.Commit(w.t, w.store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: live[0], NodeId: "n", State: uint32(ends[word])}}})
	default:
		storetest.Commit(w.t, w.store,
			&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: "n", Availability: "active", FeatureLevel: api.FeatureLevel}}},
			&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n", State: word}}})
	}
}

func (w *world) label(key, value string) {
	w.labels[key] = value
	spec, _ := json.Marshal(swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "job", Labels: w.labels}, Mode: swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app"}},
	})
	storetest.Commit(w.t, w.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "s", Name: "job", SpecJson: spec}}})
}

func (w *world) look() (summary string, live []string) {
	w.store.View(func(tx store.ReadTx) {
		var runs []string
		for _, r := range records.Get(tx, "s").Value.Runs {
			runs = append(runs, fmt.Sprint(r.State, len(r.Tasks)))
		}
		for _, t := range tx.TasksByService("s") {
			if t.Live() {
				live = append(live, t.ID)
			}
		}
		summary = fmt.Sprintf("%s:%d/%d", strings.Join(runs, ","), len(live), tx.CountTasks())
	})
	return summary, live
}
