package alerts

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature"
	"skein/manager/feature/apps"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/runtime/reason"
)

// clients send one kind of request to the shop.
type clients struct {
	every    int // seconds
	status   int
	took     time.Duration
	front    bool    // they ask for the front page
	failRate float64 // the share that gets 500 instead
}

// behaviour is what proxies and nodes see of the shop.
type behaviour struct {
	clients   []clients
	test      diagnose.TestAnswer
	log       string
	failures  map[string]reason.Reason
	lookups   []string // of the worker
	metricErr error    // of the worker
	killed    bool
	queue     route.Counters // of each second, with max-concurrency

	listensOn       []uint32 // of web, if it publishes a port
	portsUnreported bool     // the leader does not know them yet
}

// shop is a stack of the services web, db and worker. The worker is not on the network of db.
type shop struct {
	*world
	random *rand.Rand

	mu      sync.Mutex
	is      behaviour
	counted route.Counters
	asked   int // test requests and logs
}

const dbPassword = "correct-horse-battery"

func (w *world) putService(id, spec string) {
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id, SpecJson: []byte(spec)}}})
}

func newShop(w *world, seed uint64) *shop {
	s := &shop{world: w, random: rand.New(rand.NewPCG(seed, 0))}
	w.web(0, 1, "")
	for _, network := range []string{"back", "other"} {
		spec := fmt.Appendf(nil, `{"Name":%q,"Driver":"overlay"}`, network)
		w.commit(&api.Change{Kind: &api.Change_PutNetwork{PutNetwork: &api.NetworkRecord{Id: network, Name: network, Driver: "overlay", SpecJson: spec}}})
	}
	for name, network := range map[string]string{"web": "back", "db": "back", "worker": "other"} {
		w.putService("shop_"+name, fmt.Sprintf(`{"Name":"shop_%s","Labels":{%q:"shop"},"Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{
			"ContainerSpec":{"Image":"app","Env":["DB_HOST=db","DB_PASSWORD=%s"]},"Networks":[{"Target":%q,"Aliases":[%[1]q]}]}}`,
			name, api.StackLabel, dbPassword, network))
	}
	w.judge.Counted = func() map[string]route.Counters {
		s.mu.Lock()
		defer s.mu.Unlock()
		return map[string]route.Counters{"shop_web": s.counted}
	}
	w.judge.Test = func(context.Context, string) []diagnose.TestAnswer { return []diagnose.TestAnswer{s.ask().test} }
	w.judge.Log = func(context.Context, string, string, time.Time) []string { return strings.Split(s.ask().log, "\n") }
	w.judge.FailedLookups = func(id string) []string { return s.seenIf(id == "shop_worker").lookups }
	w.judge.MetricError = func(id string) error { return s.seenIf(id == "shop_worker").metricErr }
	w.judge.LastKill = func(id string) (time.Time, bool) {
		if s.seenIf(id == "shop_web").killed {
			return time.Now(), true
		}
		return time.Time{}, true
	}
	return s
}

func (s *shop) seenIf(applies bool) behaviour {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !applies {
		return behaviour{}
	}
	return s.is
}

func (s *shop) ask() behaviour {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	return s.is
}

// phase is a time in which the shop behaves in one way. check is called every 20 seconds of it.
type phase struct {
	behaviour
	minutes int
	check   func()
}

// live goes through phases under one leader.
func (s *shop) live(phases ...phase) {
	var byMinute []phase
	for _, p := range phases {
		byMinute = append(byMinute, slices.Repeat([]phase{p}, p.minutes)...)
	}
	s.counted = route.Counters{}
	second := 0
	s.eachSecond = func() {
		p := byMinute[second/60]
		second++
		s.serve(p.behaviour, second)
		if second%20 == 0 && p.check != nil {
			p.check()
		}
	}
	s.work(time.Duration(len(byMinute)) * time.Minute)
}

func (s *shop) serve(b behaviour, second int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.is = b
	s.failures = b.failures
	s.counted = s.counted.Add(b.queue)
	for _, c := range b.clients {
		if s.random.Float64() < c.failRate {
			c.status = 500
		}
		if second%c.every == 0 {
			s.counted.Observe(c.status, c.took, c.front)
		}
	}
}

// sentTo returns the alerts in the messages for a receiver.
func (w *world) sentTo(receiver string) (sent []alert.Alert) {
	w.Store.View(func(tx store.ReadTx) {
		for _, d := range store.Collection[webhook.Message]("webhooks").List(tx, "") {
			var n alert.Notification
			if err := json.Unmarshal(d.Value.Body, &n); err != nil {
				w.t.Error(err)
			}
			if d.Value.URL == "https://"+receiver+".test" {
				sent = append(sent, n.Alerts...)
			}
		}
	})
	return sent
}

// agreed returns the conditions, and fails the test unless status, doctor and why all show just those.
func (w *world) agreed() []health.Condition {
	report, err := w.judge.Report(w.t.Context(), time.Now())
	if err != nil {
		w.t.Error(err)
	}
	isProblem := func(c health.Condition) bool { return !c.IsAdvice() }
	source := w.apiWith(report)
	examined, err := diagnose.Doctor(w.t.Context(), source, true, false)
	w.compare("doctor", examined.Findings, err, report.Conditions)
	for _, app := range report.Apps {
		answer, err := diagnose.Why(w.t.Context(), source, nil, app.Name)
		w.compare("why "+app.Name, answer.Findings, err, app.Conditions)
		if (app.State == health.Healthy) == slices.ContainsFunc(app.Conditions, isProblem) {
			w.t.Errorf("%s is %s with %+v", app.Name, app.State, app.Conditions)
		}
	}
	answer, err := diagnose.Why(w.t.Context(), source, nil, "node/n")
	w.compare("why n", answer.Findings, err, slices.DeleteFunc(slices.Clone(report.Conditions), func(c health.Condition) bool { return c.ObjectID != "n" }))
	return report.Conditions
}

func (w *world) compare(question string, found []checkup.Finding, err error, conditions []health.Condition) {
	var got, want []string
	fails := false
	for _, c := range conditions {
		if c.Code != health.Starting {
			fails = fails || !c.IsAdvice() && c.Code != health.NoReplica // Scaling to 0 must not change an exit code.
			want = append(want, c.Subject()+" "+string(c.Code))
		}
	}
	for _, f := range found {
		for _, code := range f.Conditions {
			got = append(got, f.Object+" "+code)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) || checkup.HasProblem(found) != fails {
		w.t.Errorf("%s disagrees with the conditions %q: %+v, %v", question, want, found, err)
	}
}

// apiWith is an API in which only the judge's report shows anything wrong.
func (w *world) apiWith(report apps.Report) diagnose.Source {
	node := swarm.Node{ID: "n", Spec: swarm.NodeSpec{Availability: "active"}, Status: swarm.NodeStatus{State: "ready"}}
	answers := map[string]any{
		"/info":             json.RawMessage(`{"Swarm":{"LocalNodeState":"active","ControlAvailable":true}}`),
		"/nodes":            []swarm.Node{node},
		"/nodes/n":          node,
		"/tasks":            []api.Task{},
		"/skein/apps":       report.Apps,
		"/skein/conditions": report.Conditions,
	}
	w.Store.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			answers["/services/"+svc.Id] = swarm.Service{ID: svc.Id, Spec: *svc.Spec}
		}
	})
	return func(_ context.Context, path string) (io.ReadCloser, error) {
		path, _, _ = strings.Cut(path, "?")
		if strings.HasPrefix(path, checkup.Path) {
			return nil, errdefs.ErrPermissionDenied // Only admins get the nodes' reports.
		}

		return asJSON(answers[path]) // All other lists are empty.
	}
}

func asJSON(answer any) (io.ReadCloser, error) {
	body, err := json.Marshal(answer)
	return io.NopCloser(bytes.NewReader(body)), err
}

// has returns a check that all views show the condition.
func (w *world) has(code health.Code) func() {
	return func() {
		if list := w.agreed(); !slices.ContainsFunc(list, func(c health.Condition) bool { return c.Code == code }) {
			w.t.Errorf("at %s: conditions %+v, want %s", time.Now().Format(time.TimeOnly), list, code)
		}
	}
}

func (w *world) isHealthy() {
	if list := w.agreed(); len(list) > 0 || len(w.listed()) > 0 {
		w.t.Errorf("at %s: conditions %+v and alerts %+v, want none", time.Now().Format(time.TimeOnly), list, w.listed())
	}
}

func (w *world) listed() []alert.Alert {
	list, err := w.list(w.t.Context(), feature.Request{})
	if err != nil {
		w.t.Error(err)
	}
	return list
}
