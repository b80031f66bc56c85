package autoscale

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/api/usagepb"
	"skein/manager/feature"
	"skein/manager/feature/usage"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

const mib = 1 << 20

// world is the real store, orchestrator and placement under virtual time. Its one node, of 8 CPUs and 1 GiB, its proxies and the metric's
// server are models. The load is on the service "web".
type world struct {
	*autoscaler
	t      *testing.T
	resign func()
	held   chan struct{}

	mu      sync.Mutex // the test has it while time stands still
	cpus    float64    // of all tasks
	memory  int64      // of each
	rate    int
	traffic route.Traffic
	metric  string
	nodeErr error
	stuck   bool // tasks do not start
	sampled int
	limits  *usagepb.Limits // sent last

	startTime time.Duration        // of a task
	firstSeen map[string]time.Time // by task
}

func simulate(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, held: make(chan struct{}, 1), traffic: route.Traffic{Complete: true}, firstSeen: map[string]time.Time{}}
		s, proposer := storetest.New()
		proposer.SetClock(time.Now)
		storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: tx.Cluster()}})
		})
		w.autoscaler = &autoscaler{Env: feature.Env{Store: s, Log: slog.Default()}, proxies: w, client: &http.Client{Transport: w}, newSampler: func() sampler { return w }}
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
			Id: "n1", Hostname: "n1", Role: api.RoleWorker, Availability: "active", FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "ready"},
			DescriptionJson: []byte(`{"Resources":{"NanoCPUs":8000000000,"MemoryBytes":1073741824}}`),
		}}})
		w.mu.Lock()
		w.elect()
		defer func() { w.resign() }()
		test(w)
	})
}

// elect begins a new term.
func (w *world) elect() {
	if w.resign != nil {
		w.resign()
	}
	w.traffic.Total = route.Counters{}
	ctx, cancel := context.WithCancel(w.t.Context())
	var all sync.WaitGroup
	for _, c := range orchestrator.Controllers(nil) {
		all.Go(func() { _ = loop.Run(ctx, w.Store, c) })
	}
	all.Go(func() { _ = w.lead(ctx) })
	w.resign = func() { cancel(); all.Wait() }
}

func (w *world) Close()                {}
func (w *world) Held() <-chan struct{} { return w.held }

func (w *world) Traffic(string) route.Traffic {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.traffic
}

func (w *world) RoundTrip(*http.Request) (*http.Response, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(w.metric))}, nil
}

func (w *world) Sample(_ context.Context, tasks []usage.Task) usage.Round {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.nodeErr != nil {
		return usage.Round{Failed: map[string]error{"n1": w.nodeErr}}
	}
	r, running := usage.Round{Tasks: map[string]usage.Use{}}, max(1, len(w.running("web")))
	for _, t := range tasks {
		w.sampled++
		r.Tasks[t.ID] = usage.Use{CPUs: min(1, w.cpus/float64(running)), MemoryBytes: w.memory}
		if t.Limits != nil {
			w.limits = t.Limits
		}
	}
	return r
}

// put writes a service. Labels are words without "skein.", and with _ for a space.
func (w *world) put(name, labels string, edits ...func(*swarm.ServiceSpec)) {
	spec := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name, Labels: map[string]string{}}, Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:1"}},
	}
	for word := range strings.FieldsSeq(labels) {
		k, v, _ := strings.Cut(word, "=")
		spec.Labels["skein."+k] = strings.ReplaceAll(v, "_", " ")
	}
	for _, edit := range edits {
		edit(&spec)
	}
	b, _ := json.Marshal(spec)
	storetest.Commit(w.t, w.Store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: name, SpecJson: b}}})
}

func (w *world) report(id string, state api.TaskState, why reason.Code) {
	report := &api.TaskReport{TaskId: id, NodeId: "n1", State: uint32(state), Err: string(why), Reason: reason.Reason{Code: why}.Encode()}
	storetest.Commit(w.t, w.Store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
}

// pass lets time go by. A replica answers up to 100 requests a second quickly.
func (w *world) pass(d time.Duration) {
	for range d / time.Second {
		w.mu.Unlock()
		synctest.Sleep(time.Second)
		w.mu.Lock()
		var tasks []*store.Task
		w.Store.View(func(tx store.ReadTx) { tasks = tx.Tasks() })
		for _, t := range tasks {
			if w.firstSeen[t.ID].IsZero() {
				w.firstSeen[t.ID] = time.Now()
			}
			waits := w.stuck || time.Since(w.firstSeen[t.ID]) < w.startTime
			if to := min(t.Desired, api.TaskShutdown); t.Live() && t.State < to && !waits {
				w.report(t.ID, to, "")
			}
			var due *api.TaskReport
			w.Store.View(func(tx store.ReadTx) { due, _ = orchestrator.DueReport(tx, t, time.Now().UnixNano()) })
			if due != nil && t.Desired == api.TaskRunning {
				storetest.Commit(w.t, w.Store, &api.Change{Kind: &api.Change_ReportTask{ReportTask: due}})
			}
		}
		bucket := 10 // 8 ms
		if w.rate > 100*len(w.running("web")) {
			bucket = 24 // 1 s
		}
		w.traffic.Total.Arrivals += uint64(w.rate)
		w.traffic.Total.Requests += uint64(w.rate)
		w.traffic.Total.Latency[bucket] += uint64(w.rate)
	}
}

func (w *world) running(service string) (ids []string) {
	w.Store.View(func(tx store.ReadTx) {
		for _, t := range tx.TasksByService(service) {
			if t.State == api.TaskRunning && t.Desired == api.TaskRunning {
				ids = append(ids, t.ID)
			}
		}
	})
	return ids
}

func (w *world) web() (s load.Status) {
	w.Store.View(func(tx store.ReadTx) { s = w.status(tx, tx.Service("web")) })
	return s
}

func (w *world) decisions() (lines []string) {
	w.Store.View(func(tx store.ReadTx) {
		for _, d := range decision.List(tx) {
			lines = append(lines, d.Time.Format(time.TimeOnly)+" "+d.Reason+"\n")
		}
	})
	return lines
}

// after checks the running tasks and the status a while later.
func (w *world) after(d time.Duration, running int, says string) {
	w.t.Helper()
	w.pass(d)
	status, _ := json.Marshal(w.web())
	if got := len(w.running("web")); got != running || !strings.Contains(string(status), says) {
		w.t.Fatalf("%v: %d tasks run, want %d and %q in\n%s\n%s", time.Now().UTC(), got, running, says, status, w.decisions())
	}
}

// quiet checks that nothing is decided while f runs.
func (w *world) quiet(f func()) {
	w.t.Helper()
	before := len(w.decisions())
	if f(); len(w.decisions()) != before {
		w.t.Fatalf("want only the first %d decisions:\n%s", before, w.decisions())
	}
}
