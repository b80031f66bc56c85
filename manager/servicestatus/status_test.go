package servicestatus

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/store"
	"skein/manager/store/serving"
)

func TestWhenACrashingSlotIsGivenUp(t *testing.T) {
	began := time.Now()
	for name, c := range map[string]struct {
		policy  *swarm.RestartPolicy
		crashes uint32
		created time.Time
		want    bool
	}{
		"it may be waiting for its database": {crashes: maxCrashes - 1, created: began},
		"a crash loop":                       {crashes: maxCrashes, created: began, want: true},
		"a crash loop before the deploy":     {crashes: maxCrashes, created: began.Add(-time.Second)},
		"its owner allows more attempts":     {policy: &swarm.RestartPolicy{MaxAttempts: new(uint64(20))}, crashes: maxCrashes, created: began},
		"a limit of 0 is no limit":           {policy: &swarm.RestartPolicy{MaxAttempts: new(uint64(0))}, crashes: maxCrashes, created: began, want: true},
		"a limit with a window may not end":  {policy: &swarm.RestartPolicy{MaxAttempts: new(uint64(20)), Window: new(time.Minute)}, crashes: maxCrashes, created: began, want: true},
	} {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{RestartPolicy: c.policy}}
		r := &reading{svc: &store.Service{Spec: spec}, since: began}
		replacement := &store.Task{Slot: 1, Desired: api.TaskRunning, Created: c.created.UnixNano(), Restarts: &api.Restarts{Crashes: c.crashes}}
		if got := r.givenUp(replacement); got != c.want {
			t.Errorf("%s: given up: %v, want %v", name, got, c.want)
		}
	}
}

func TestARedirectedSlotGetsOneMoreTry(t *testing.T) {
	failed := &store.Task{State: api.TaskFailed, Desired: api.TaskShutdown}
	calledOff := &store.Task{State: api.TaskShutdown, Desired: api.TaskShutdown}
	stopped := &store.Task{State: api.TaskShutdown, Desired: api.TaskShutdown, Started: 1}
	next := &store.Task{State: api.TaskAssigned, Desired: api.TaskRunning}

	for _, test := range []struct {
		name string
		slot []*store.Task
		want bool
	}{
		{"after a failure", []*store.Task{failed, next}, false},
		{"called off", []*store.Task{failed, calledOff, next}, true},
		{"failed again", []*store.Task{calledOff, failed, next}, false},
		{"stopped while it ran", []*store.Task{failed, stopped, next}, false},
		{"no history", []*store.Task{next}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := isRedirected(test.slot); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestMonitorPeriod(t *testing.T) {
	began := time.Now()
	earlier := began.Add(-time.Second)
	for name, c := range map[string]struct {
		monitor time.Duration
		created time.Time
		want    time.Duration
	}{
		"not set":                 {0, began, specdefault.Monitor},
		"short":                   {time.Second, began, time.Second},
		"long":                    {time.Hour, began, time.Hour},
		"short, of an older task": {time.Second, earlier, time.Second},
		"long, of an older task":  {time.Hour, earlier, specdefault.Monitor},
	} {
		spec := &swarm.ServiceSpec{UpdateConfig: &swarm.UpdateConfig{Monitor: c.monitor}}
		r := &reading{svc: &store.Service{Spec: spec}, since: began}
		if got := r.monitorPeriod(&store.Task{Created: c.created.UnixNano()}); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

type noNodes struct{ store.ReadTx }

func (noNodes) Node(string) *store.Node { return nil }

func TestADeployTellsTheErrorOfItsPull(t *testing.T) {
	failed := &api.TaskReport{Err: "registry answers 503"}
	for name, c := range map[string]struct {
		slot []*store.Task
		want bool
	}{
		"first pull":         {[]*store.Task{{State: api.TaskAssigned}}, false},
		"retrying":           {[]*store.Task{{State: api.TaskPreparing, Status: failed}}, true},
		"after a rejection":  {[]*store.Task{{State: api.TaskRejected, Status: failed}, {State: api.TaskAssigned}}, true},
		"after one that ran": {[]*store.Task{{State: api.TaskRejected, Status: failed}, {State: api.TaskShutdown}, {State: api.TaskAssigned}}, false},
	} {
		if got := obstacleToStart(serving.Read(noNodes{}, c.slot)); strings.Contains(got, failed.Err) != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
