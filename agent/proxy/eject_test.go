package proxy

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
)

// behaviour says how a task, by its number, ends a request for a path, and after what time.
type behaviour func(task int, path string) (result, time.Duration)

const prompt = 5 * time.Millisecond

// sick has the first n tasks end all requests in one way.
func sick(n int, r result, after time.Duration) behaviour {
	return func(task int, _ string) (result, time.Duration) {
		if task < n {
			return r, after
		}
		return answered, prompt
	}
}

// oddPage has all tasks end the requests for /odd in one way.
func oddPage(r result, after time.Duration) behaviour {
	return func(_ int, path string) (result, time.Duration) {
		if path == "/odd" {
			return r, after
		}
		return answered, prompt
	}
}

// farm is a pool whose tasks answer in virtual time.
type farm struct {
	pool
	ejector ejector
	trial   trial

	mu       sync.Mutex
	got      []int // requests, by task
	symptoms map[int]route.Symptom
	mostOut  int
}

// newFarm gives each task its number as its revision.
func newFarm(tasks int) *farm {
	f := &farm{trial: trial{service: &service{}}}
	for i := range tasks {
		f.backends = append(f.backends, &backend{backendKey: backendKey{revision: uint64(i)}, node: &peer{}})
	}
	return f
}

// visit sends ten requests a second for two minutes, to the paths in turn.
func (f *farm) visit(behave behaviour, paths ...string) {
	f.got = make([]int, len(f.backends))
	f.symptoms = map[int]route.Symptom{}
	var requests sync.WaitGroup
	for i := range 1200 {
		path := paths[i%len(paths)]
		b := f.pick(choice{trial: f.trial})
		f.got[b.revision]++
		b.open.Add(1)
		b.record.useTry()
		o := outcome{kind: kindOf(httptest.NewRequest(http.MethodGet, path, nil)), began: time.Now()}
		o.result, o.took = behave(int(b.revision), path)
		requests.Go(func() { f.end(b, o) })
		synctest.Sleep(100 * time.Millisecond)
	}
	requests.Wait()
}

func (f *farm) end(b *backend, o outcome) {
	time.Sleep(o.took)
	f.mu.Lock()
	defer f.mu.Unlock()
	b.open.Add(-1)
	if symptom := f.ejector.observe(b, f.backends, o, f.trial.covers(b)); symptom != "" {
		f.symptoms[int(b.revision)] = symptom
	}
	f.mostOut = max(f.mostOut, len(ejectedOf(f.backends)))
}

func TestWhichTasksAreEjected(t *testing.T) {
	const none = "map[]"
	for name, tc := range map[string]struct {
		tasks   int
		behave  behaviour
		ejected string
		most    int // requests of the first task, of 1200
	}{
		"one fails fast":             {4, sick(1, errored, time.Millisecond), "map[0:errors]", 12},
		"one hangs, and clients go":  {4, sick(1, abandoned, 8*time.Second), "map[0:timeouts]", 8},
		"one meets the timeout":      {4, sick(1, timedOut, 20*time.Second), "map[0:timeouts]", 8},
		"one is slow":                {4, sick(1, answered, 2*time.Second), "map[0:slow]", 8},
		"one of two":                 {2, sick(1, errored, prompt), "map[0:errors]", 12},
		"two of four":                {4, sick(2, errored, prompt), "map[0:errors 1:errors]", 12},
		"three of four":              {4, sick(3, errored, prompt), none, 300},
		"all fail":                   {4, sick(4, errored, prompt), none, 300},
		"all are slow":               {4, sick(4, answered, 3*time.Second), none, 330},
		"one is a little slower":     {4, sick(1, answered, 300*time.Millisecond), none, 300},
		"one gets each broken page":  {3, oddPage(errored, prompt), none, 400},
		"long polls":                 {3, oddPage(answered, 25*time.Second), none, 800},
		"long polls that time out":   {3, oddPage(timedOut, time.Minute), none, 800},
		"long polls that are closed": {3, oddPage(abandoned, 10*time.Second), none, 800},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFarm(tc.tasks)
				f.visit(tc.behave, "/item/1", "/item/2", "/odd")
				if got := fmt.Sprint(f.symptoms); got != tc.ejected || f.got[0] > tc.most {
					t.Errorf("ejected %s and sent %v; want %s, and at most %d to the first", got, f.got, tc.ejected, tc.most)
				}
			})
		})
	}
}

func TestEjectedTaskReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFarm(4)
		f.visit(sick(1, errored, prompt), "/")
		if max(f.got[1], f.got[2], f.got[3]) > 400 {
			t.Errorf("the others do not share its requests evenly: %v", f.got)
		}
		f.visit(sick(0, errored, prompt), "/")
		if f.got[0] < 150 || len(ejectedOf(f.backends)) > 0 {
			t.Errorf("it is not back within a minute: %v", f.got)
		}
	})
}

func TestOnlyTaskOfASiteIsEjected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFarm(3)
		f.near = f.backends[:1]
		f.visit(sick(1, errored, prompt), "/")
		if f.got[0] > 12 {
			t.Errorf("sent %v", f.got)
		}
	})
}

func TestVersionOnTrialGetsItsShare(t *testing.T) {
	for name, trial := range map[string]trial{
		"deploy": {service: &service{}, comparison: &api.Comparison{OldRevisions: []uint64{1, 2, 3}}},
		"canary": {service: &service{Service: route.Service{Split: &route.Split{Revisions: []uint64{0, 1, 2, 3}}}}},
		"update": {service: &service{Service: route.Service{Updating: true}}},
	} {
		for _, behave := range []behaviour{sick(1, errored, prompt), sick(1, timedOut, time.Minute)} {
			synctest.Test(t, func(t *testing.T) {
				f := newFarm(4)
				f.trial = trial
				f.visit(behave, "/")
				if f.got[0] != 300 {
					t.Errorf("%s: sent %v, want a quarter to the bad task", name, f.got)
				}
			})
		}
	}
}

func TestNeverMoreThanHalfAreEjected(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			ill := make([]bool, 2+random.IntN(6))
			f := newFarm(len(ill))
			f.visit(func(task int, _ string) (result, time.Duration) {
				if random.IntN(30) == 0 {
					ill[task] = !ill[task]
				}
				if ill[task] {
					return errored, prompt
				}
				return answered, prompt
			}, "/a", "/b", "/a", "/b", "/a")
			if f.mostOut == 0 || f.mostOut > len(ill)/2 {
				t.Errorf("seed %d: at most %d of %d were ejected at once", seed, f.mostOut, len(ill))
			}
		})
	}
}

func TestKindsOfRequests(t *testing.T) {
	for other, same := range map[string]bool{"/orders/7f3a?page=2": true, "/orders/1/events?page=1": false, "/orders/1?wait=30": false, "/users/1?page=1": false} {
		kind := kindOf(httptest.NewRequest(http.MethodGet, "/orders/1?page=1", nil))
		if got := kind == kindOf(httptest.NewRequest(http.MethodGet, other, nil)); got != same {
			t.Errorf("%s is of the same kind: %v", other, got)
		}
	}
}

func TestStickyClientLeavesAnEjectedTask(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test sticky=on", nil)
	var broken atomic.Bool
	r.task("web", "first", 1, func(w http.ResponseWriter, req *http.Request) {
		if broken.Load() || req.URL.Path == "/bug" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "first")
	})
	session, _ := cookiejar.New(nil)
	r.client.Jar = session
	r.want(r.ask("http://shop.test/", nil), "200 first")
	r.task("web", "second", 1, nil)
	amongOthers := func(path string) string {
		r.client.Jar = nil
		r.ask("http://shop.test/", nil, "Cookie", cookiePrefix+"web="+newBackend(backendKey{task: "second"}, nil, &task{}).cookie)
		r.client.Jar = session
		return r.ask("http://shop.test"+path, nil)
	}
	for range 3 * errorStrikes {
		r.want(amongOthers("/bug"), "500 first")
	}
	broken.Store(true)
	r.await("the client moves", func() bool { return strings.HasPrefix(amongOthers("/"), "200 second") })
	ejected := func() string { return fmt.Sprint(r.ejections(r.table.Load().services["web"])) }
	r.want(ejected(), "[{first errors}]")
	r.state("second", stateDraining)
	r.want(ejected(), "[]")
	r.want(r.ask("http://shop.test/", nil), "500 first")
}

func TestWhichStickyClientsAnEjectionMoves(t *testing.T) {
	for name, row := range map[string]struct {
		symptom    route.Symptom
		path, next string
	}{
		"the errors of others":     {route.SymptomErrors, "/", "200 first"},
		"its own error":            {route.SymptomErrors, "/error", "200 second"},
		"its connection breaks":    {route.SymptomErrors, "/break", "200 second"},
		"an error but no ejection": {"", "/error", "200 first"},
		"the task does not answer": {route.SymptomTimeouts, "/", "200 second"},
		"the task is slow":         {route.SymptomSlow, "/", "200 first"},
	} {
		for _, retries := range []string{"retries=0", "retries=2"} {
			t.Run(name+"/"+retries, func(t *testing.T) {
				r := newRig(t)
				r.service("web", "shop.test sticky=on "+retries, nil)
				r.task("web", "first", 1, func(w http.ResponseWriter, req *http.Request) {
					switch req.URL.Path {
					case "/error":
						w.WriteHeader(http.StatusInternalServerError)
					case "/break":
						panic(http.ErrAbortHandler)
					}
					fmt.Fprint(w, "first")
				})
				r.client.Jar, _ = cookiejar.New(nil)
				r.want(r.ask("http://shop.test/", nil), "200 first")
				to := r.table.Load().find("shop.test", "/")
				first := to.rotation.Load().rest.backends[0]
				r.task("web", "second", 1, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "second") })
				if row.symptom != "" {
					to.service.ejector.mu.Lock()
					first.record.eject(row.symptom, time.Now())
					to.service.ejector.mu.Unlock()
				}
				r.ask("http://shop.test"+row.path, nil)
				r.want(r.ask("http://shop.test/", nil), row.next)
			})
		}
	}
}

func TestRequestsAvoidABusyTaskButNotItsStreams(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	began, end := make(chan struct{}), make(chan struct{})
	defer close(end)
	r.task("web", "busy", 1, func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/events":
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = flushed{w}.Write([]byte("first"))
			<-end
		case "/hang":
			close(began)
			<-req.Context().Done()
		}
		fmt.Fprint(w, "busy")
	})
	busy := r.table.Load().find("shop.test", "/").rotation.Load().rest.backends[0]
	stream, err := r.client.Get("http://shop.test/events")
	r.must(err)
	defer stream.Body.Close()
	hanging, err := r.dial(t.Context(), "", ":80")
	r.must(err)
	fmt.Fprint(hanging, "GET /hang HTTP/1.1\r\nHost: shop.test\r\n\r\n")
	<-began
	r.task("web", "idle", 1, nil)
	for range 6 {
		r.want(r.ask("http://shop.test/", nil), "200 idle")
		r.await("the end of the request", func() bool { return r.open.Load() == 2 })
	}
	hanging.Close()
	r.await("the end of the hanging request", func() bool { return busy.open.Load() == 0 })
	r.want(r.ask("http://shop.test/", nil)+r.ask("http://shop.test/", nil), "200 idle", "200 busy")
}
