package proxy

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"skein/agent"
	"skein/agent/proxy/learned"
	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/metric"
	"skein/manager/api/route"
)

// A task of these tests serves four pages a second.
const (
	workersOfTask = 2
	pageWork      = 500 * time.Millisecond
	taskCapacity  = 4
)

// workerPool is a task in virtual time. It goes on working for clients that have left.
type workerPool struct {
	site    *virtualSite
	workers chan struct{}
	work    time.Duration // for a page
}

// RoundTrip needs a worker only for the path "/".
func (p *workerPool) RoundTrip(r *http.Request) (*http.Response, error) {
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}
	done := make(chan struct{})

	p.site.running.Go(func() {
		defer close(done)
		switch r.URL.Path {
		case "/":
			p.workers <- struct{}{}
			time.Sleep(p.work)
			<-p.workers
		case "/missing":
			response.StatusCode = http.StatusNotFound
		case "/events":
			body, sender := io.Pipe()
			context.AfterFunc(r.Context(), func() { sender.Close() })
			response.Header.Set("Content-Type", "text/event-stream")
			response.Body, response.ContentLength = body, -1
		default:
			time.Sleep(10 * time.Millisecond)
		}
	})

	select {
	case <-done:
		return response, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// virtualSite is the real proxy without sockets, before the service "web" and its task "a".
type virtualSite struct {
	*Proxy
	t       *testing.T
	mesh    agent.Table
	running sync.WaitGroup

	mu       sync.Mutex
	lastAddr netip.Addr
}

// inVirtualSite ends by waiting for all that the test has started, and then looks for leaks.
func inVirtualSite(t *testing.T, labels string, test func(*virtualSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &virtualSite{t: t, lastAddr: netip.MustParseAddr("10.0.0.0")}
		s.Proxy = New(Config{Network: noNetwork{}, Store: &rig{fds: map[string]int{}}, UploadDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		s.setService(labels, nil)
		s.addTask("a", 1, pageWork)

		test(s)
		s.running.Wait()

		if r := s.report(); r.InFlight != 0 || r.LimitedInFlight != 0 || r.OpenBodies != 0 || r.Queued != 0 || r.Occupied != 0 {
			t.Errorf("after the last request, the report is %+v", r)
		}
	})
}

// setService takes further labels as SUFFIX=VALUE, and decides about learning as the leader does.
func (s *virtualSite) setService(fields string, split *route.Split) {
	labels := map[string]string{route.Label: "shop.test"}
	for field := range strings.FieldsSeq(fields) {
		suffix, value, _ := strings.Cut(field, "=")
		labels[route.Label+"."+suffix] = value
	}
	routes, err := route.Parse(labels)
	if err != nil {
		s.t.Fatal(err)
	}
	for i := range routes {
		routes[i].H2C = true // Only that transport can be given a stand-in.
	}

	record, _ := json.Marshal(route.Service{Routes: routes, Split: split, LearnsLimit: route.MayLearnLimit(labels)})
	s.mesh.Services = s.mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", Name: "web", RoutesJson: record})
	s.set(s.t.Context(), agent.Tables{Mesh: s.mesh}, false)
}

// addTask must not be called while requests wait for its version: they would find it before it has its stand-in.
func (s *virtualSite) addTask(id string, revision uint64, work time.Duration) {
	endpoint := &api.TaskEndpoint{TaskId: id, ServiceId: "web", Addr4: "192.0.2.1", State: stateReady, Revision: revision}
	for range s.web().targets {
		endpoint.RoutePorts = append(endpoint.RoutePorts, 80)
	}
	s.mesh.Endpoints = s.mesh.Endpoints.With(id, endpoint)

	s.set(s.t.Context(), agent.Tables{Mesh: s.mesh}, false)

	transport := &http.Transport{}
	transport.RegisterProtocol("http", &workerPool{site: s, workers: make(chan struct{}, workersOfTask), work: work})
	s.backendOf(id).http2.Store(transport)
}

func (s *virtualSite) web() *service { return s.table.Load().services["web"] }

func (s *virtualSite) backendOf(task string) *backend {
	return s.builder.tasks["web"].byID[task].backends[0]
}

func (s *virtualSite) report() route.ServiceReport {
	synctest.Wait()
	report, _ := s.web().traffic.take()
	return report
}

const (
	asPageLoad = "Accept=text/html"
	asOwnCall  = "Sec-Fetch-Site=same-origin"
)

// get is a GET of a new visitor, who leaves after 10 s. It returns the status.
func (s *virtualSite) get(path, fields string) int {
	ctx, leave := context.WithCancel(context.Background())
	defer leave()
	defer time.AfterFunc(10*time.Second, leave).Stop()

	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://shop.test"+path, nil)
	r.Header = headerOfFields(fields)
	s.mu.Lock()
	s.lastAddr = s.lastAddr.Next()
	r.RemoteAddr = netip.AddrPortFrom(s.lastAddr, 50000).String()
	s.mu.Unlock()

	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Code
}

// statuses counts what visitors got. It is complete once their requests have ended.
type statuses struct {
	mu     sync.Mutex
	counts map[int]int
}

func (c *statuses) of(status int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[status]
}

// load sends requests at an even rate, and returns after the span.
func (s *virtualSite) load(path, fields string, perSecond int, span time.Duration) *statuses {
	got := &statuses{counts: map[int]int{}}
	for range perSecond * int(span.Seconds()) {
		s.running.Go(func() {
			status := s.get(path, fields)

			got.mu.Lock()
			defer got.mu.Unlock()
			got.counts[status]++
		})
		time.Sleep(time.Second / time.Duration(perSecond))
	}
	return got
}

// spike is three times the capacity of a task.
func (s *virtualSite) spike(fields string, span time.Duration) *statuses {
	return s.load("/", asPageLoad+" "+fields, 3*taskCapacity, span)
}

// overload returns after a calm minute, and a minute of spike.
func (s *virtualSite) overload() {
	s.load("/", asPageLoad, 1, time.Minute)
	s.spike("", time.Minute)
}

func TestWhichServicesSurviveASpike(t *testing.T) {
	tests := []struct {
		name, labels, fields string
		survives             bool
	}{
		{name: "no setting", survives: true},
		{name: "a written 0", labels: "max-concurrency=0"},
		{name: "a written limit on another route", labels: "2=api.test 2.max-concurrency=2"},
		{name: "test requests prove nothing", fields: "User-Agent=" + checkup.ProbeAgent},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inVirtualSite(t, test.labels, func(s *virtualSite) {
				s.load("/", asPageLoad, 1, time.Minute)
				s.running.Go(func() { s.load("/missing", asPageLoad, 2, time.Minute) })
				s.spike(test.fields, time.Minute)

				late := s.spike(test.fields, 30*time.Second)
				s.running.Wait()

				share := float64(late.of(http.StatusOK)) / (30 * taskCapacity)
				shed := late.of(http.StatusServiceUnavailable)
				if test.survives && (share < 0.9 || shed == 0) || !test.survives && (share > 0 || shed > 0) {
					t.Errorf("it serves %.2f of its capacity, and sheds %d", share, shed)
				}
			})
		})
	}
}

func TestWhatPassesALearnedLimit(t *testing.T) {
	tests := []struct{ name, fields string }{
		{name: "a call of the site's own page", fields: asOwnCall},
		{name: "a client that is no browser"},
		{name: "a test request", fields: asPageLoad + " User-Agent=" + checkup.ProbeAgent},
	}
	inVirtualSite(t, "", func(s *virtualSite) {
		s.overload()
		s.running.Go(func() { s.spike("", 5*time.Second) })

		for _, test := range tests {
			began := time.Now()
			if status := s.get("/light", test.fields); status != http.StatusOK || time.Since(began) != 10*time.Millisecond {
				t.Errorf("%s: got %d after %v", test.name, status, time.Since(began))
			}
		}
	})
}

func TestCountsUnderALearnedLimit(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.get("/", asPageLoad)
		s.get("/light", asOwnCall)
		if r := s.report(); r.Lanes != (route.Lanes{}) || r.LimitedArrivals != 0 || r.Revisions[1].Completed != 0 {
			s.t.Errorf("without a limit, the report is %+v", r)
		}

		s.overload()
		s.running.Wait()
		s.report()

		s.get("/light", asOwnCall)
		s.get("/light", "")
		s.get("/light", "User-Agent="+checkup.ProbeAgent)
		got := s.spike("", 10*time.Second)
		s.running.Wait()

		served, shed := uint64(got.of(http.StatusOK)), uint64(got.of(http.StatusServiceUnavailable))
		r := s.report()
		revision := r.Revisions[1]
		want := route.Lanes{
			route.LaneSite:       {Arrivals: 1, Completed: 1, TaskMicros: 10_000},
			route.LaneNavigation: {Arrivals: 120, Unplaced: shed, Completed: served, TaskMicros: revision.TaskMicros},
			route.LaneOther:      {Arrivals: 1, Completed: 1, TaskMicros: 10_000},
		}
		if r.Lanes != want || r.LimitedArrivals != 122 || shed == 0 || revision.Shed != shed || revision.Completed != served {
			s.t.Errorf("%d were served and %d shed, and the report is %+v", served, shed, r)
		}

		s.running.Go(func() { s.get("/events", asOwnCall) })
		if r := s.report(); r.InFlight != 1 || r.LimitedInFlight != 0 || r.OpenBodies != 0 {
			s.t.Errorf("with an open stream, the report is %+v", r)
		}
	})
}

func TestLearnedLimitEndsWithoutPageLoads(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.overload()
		time.Sleep(time.Minute)
		s.report()

		s.get("/light", "")
		if r := s.report(); r.LimitedArrivals != 0 {
			s.t.Errorf("the report is %+v", r)
		}
	})
}

func TestWaitingPagesGoOnWhenLearningIsTurnedOff(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.overload()
		before := s.report()

		s.setService("max-concurrency=0", nil)
		if after := s.report(); before.Queued == 0 || after.Queued != 0 || after.Revisions[1].Shed != 0 {
			s.t.Errorf("%d were queued, and then the report is %+v", before.Queued, after)
		}
	})
}

func TestBurstWaitsUntilVisitorsGiveUp(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.load("/", asPageLoad, 1, time.Minute)
		s.load("/", asPageLoad, 2*taskCapacity, 7*time.Second)
		s.running.Wait()

		// The last of them waits for longer than the limit's timeout.
		for range 4 * taskCapacity {
			s.running.Go(func() {
				if status := s.get("/", asPageLoad); status != http.StatusOK {
					s.t.Errorf("got %d", status)
				}
			})
		}
		if r := s.report(); r.Queued == 0 {
			s.t.Errorf("nobody waits: %+v", r)
		}
	})
}

func TestSlowCanaryUnderALearnedLimit(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.overload()
		s.setService("", &route.Split{Revisions: []uint64{2}, Percent: 50})
		s.addTask("b", 2, 2*pageWork)
		s.spike("", 90*time.Second)
		s.report()

		s.spike("", time.Minute)
		r := s.report()
		old, canary := r.Revisions[1], r.Revisions[2]
		if old.Completed < 60*taskCapacity*9/10 || canary.Completed < 60*taskCapacity/2*9/10 || canary.Shed < canary.Completed {
			s.t.Fatalf("the old version has completed %d, and the canary %d with %d shed", old.Completed, canary.Completed, canary.Shed)
		}

		// With the places of the old version, it would take twice as long as that does: over 4 s.
		if took := time.Duration(canary.TaskMicros/canary.Completed) * time.Microsecond; took > 3500*time.Millisecond {
			s.t.Errorf("a page of the canary takes %v", took)
		}
	})
}

func TestStickyClientsStayUnderALearnedLimit(t *testing.T) {
	inVirtualSite(t, "sticky=true", func(s *virtualSite) {
		s.addTask("b", 1, pageWork)
		a, b := s.backendOf("a"), s.backendOf("b")
		s.load("/", asPageLoad, 1, time.Minute)
		s.load("/", asPageLoad, 6*taskCapacity, time.Minute)
		s.running.Wait()

		// Under a written limit, this would send the clients of a full task elsewhere.
		a.places.unanswered.Store(new(time.Now().Add(-hangsAfter)))
		for range 100 {
			s.running.Go(func() { s.get("/", asPageLoad+" Cookie=skein-web="+a.cookie) })
		}
		if r := s.report(); r.Queued == 0 || b.open.Load() > 0 {
			s.t.Errorf("%d wait, and the other task has %d", r.Queued, b.open.Load())
		}
	})
}

func TestWhatAnAttemptTellsTheLimit(t *testing.T) {
	tests := []struct {
		name    string
		status  int
		err     error
		hasLeft bool
		want    learned.Result
	}{
		{name: "a page", status: http.StatusOK, want: learned.Served},
		{name: "a page that the browser has", status: http.StatusNotModified, want: learned.Served},
		{name: "a redirect", status: http.StatusFound, want: learned.NoPage},
		{name: "a 404", status: http.StatusNotFound, want: learned.NoPage},
		{name: "a 500", status: http.StatusInternalServerError, want: learned.NoPage},
		{name: "the visitor leaves", err: context.Canceled, hasLeft: true, want: learned.GaveUp},
		{name: "the route's timeout", err: context.DeadlineExceeded, want: learned.GaveUp},
		{name: "a refused connection", err: errConnect, want: learned.Failed},
		{name: "the visitor leaves before there is a connection", err: errConnect, hasLeft: true, want: learned.Failed},
		{name: "a broken connection", err: io.ErrUnexpectedEOF, want: learned.Failed},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			if test.hasLeft {
				leave()
			}

			a := &attempt{x: &exchange{in: httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)}}
			if got := a.resultOf(&http.Response{StatusCode: test.status}, test.err); got != test.want {
				t.Errorf("got %d, want %d", got, test.want)
			}
		})
	}
}

func TestMetricsOfALearnedLimit(t *testing.T) {
	inVirtualSite(t, "", func(s *virtualSite) {
		s.overload()

		set := metric.NewSet()
		s.Collect(set)
		families, err := set.Gather()
		if err != nil {
			s.t.Fatal(err)
		}

		values := map[string]float64{}
		for _, family := range families {
			first := family.GetMetric()[0]
			values[family.GetName()] = first.GetCounter().GetValue() + first.GetGauge().GetValue()
		}
		if values["skein_proxy_queued_requests"] == 0 || values["skein_route_shed_requests_total"] == 0 {
			s.t.Errorf("got %v", values)
		}
	})
}

// BenchmarkWatchingAPageLoad is all that a service which may learn a limit adds to a request while it is healthy.
func BenchmarkWatchingAPageLoad(b *testing.B) {
	for name, fields := range map[string]string{"a page load": asPageLoad, "another request": asOwnCall} {
		b.Run(name, func(b *testing.B) {
			x := &exchange{in: &http.Request{Method: http.MethodGet, Header: headerOfFields(fields)}}
			x.to = &target{service: &service{learned: learned.New(time.Now()), traffic: &traffic{}}}
			a := &attempt{x: x}
			response := &http.Response{StatusCode: http.StatusOK}

			b.ReportAllocs()
			for b.Loop() {
				x.meetLearnedLimit()
				a.tellLimit(false, response, nil)
				x.departFromLimit(false)
			}
		})
	}
}
