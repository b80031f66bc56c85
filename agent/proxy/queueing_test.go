package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

// busyRig has a route with one place at each task. Its first task, a, is busy with the request of the visitor first.
type busyRig struct {
	*rig
	first   net.Conn
	arrived chan string   // "TASK PATH" for each request that reaches a task
	release chan struct{} // lets one request for /slow end
}

func newBusyRig(t *testing.T, options string) *busyRig {
	r := &busyRig{rig: newRig(t), arrived: make(chan string, 100), release: make(chan struct{})}
	r.longestPlace = 50 * time.Millisecond
	r.crashNotice = time.Hour
	r.route(options, nil)
	r.addTask("a", 1)

	r.first = r.visit("GET /slow")
	r.want(<-r.arrived, "a /slow")
	return r
}

func (r *busyRig) route(options string, split *route.Split) {
	r.service("web", "shop.test max-concurrency=1 queue-timeout=1h timeout=1h "+options, split)
}

// addTask starts one that goes on working for clients that have left, as gunicorn does.
func (r *busyRig) addTask(id string, revision uint64) {
	r.task("web", id, revision, func(w http.ResponseWriter, req *http.Request) {
		r.arrived <- id + " " + req.URL.Path
		_, _ = io.Copy(io.Discard, req.Body)

		if req.URL.Path == "/crash" {
			req.Context().Value(http.ServerContextKey).(*http.Server).Close()
			return
		}
		if req.URL.Path == "/page" {
			w.Header().Set("Content-Type", "text/html")
		}
		if req.URL.Path == "/stream" || req.URL.Path == "/page" {
			_ = http.NewResponseController(w).Flush()
		}
		if req.URL.Path != "/" {
			select {
			case <-r.release:
			case <-r.t.Context().Done():
			}
		}
		fmt.Fprint(w, "task ", id)
	})
}

// visit sends the header of a request.
func (r *busyRig) visit(methodAndPath string, fields ...string) net.Conn {
	c, err := r.dial(r.t.Context(), "", ":80")
	r.must(err)
	r.t.Cleanup(func() { c.Close() })
	r.must(c.SetDeadline(time.Now().Add(patience)))

	fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n", methodAndPath)
	for _, field := range fields {
		fmt.Fprint(c, field, "\r\n")
	}
	fmt.Fprint(c, "\r\n")
	return c
}

func (r *busyRig) wantResponse(c net.Conn, parts ...string) {
	r.t.Helper()
	text, _ := io.ReadAll(c)
	r.want(string(text), parts...)
}

func (r *busyRig) awaitQueue(waiting, occupied int) {
	r.t.Helper()
	r.await(fmt.Sprintf("%d wait and %d have a place", waiting, occupied), func() bool {
		nowWaiting, nowOccupied := r.traffic("web").queue.Len()
		return nowWaiting == waiting && nowOccupied == occupied
	})
}

func (r *busyRig) counted() route.Counters {
	traffic := r.traffic("web")
	traffic.mu.Lock()
	defer traffic.mu.Unlock()
	return *traffic.of(1)
}

func (r *busyRig) abandonFirst() {
	r.first.Close()
	r.await("the proxy counts that the visitor has left", func() bool { return r.counted().Statuses.Map()[route.ClientGone] == 1 })
}

func (r *busyRig) backendOf(task string) *backend {
	return r.builder.tasks["web"].byID[task].backends[0]
}

func TestWhatEndsTheWaitForAPlace(t *testing.T) {
	tests := []struct {
		name  string
		event func(*busyRig)
		want  string
	}{
		{"the task responds", func(r *busyRig) { r.release <- struct{}{} }, "task a"},
		{"a new task", func(r *busyRig) { r.addTask("b", 2) }, "task b"},
		{"a higher limit", func(r *busyRig) { r.route("max-concurrency=2", nil) }, "task a"},
		{"no limit any more", func(r *busyRig) { r.route("max-concurrency=0", nil) }, "task a"},
		{"the route is removed", func(r *busyRig) { r.service("web", "other.test", nil) }, "503"},
		{"a stop-first update", func(r *busyRig) {
			r.state("a", stateDraining)
			r.await("the request is held", func() bool { return r.traffic("web").held.Load() == 1 })
			r.addTask("b", 2)
		}, "task b"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, "")
			second := r.visit("GET /")
			r.awaitQueue(1, 1)

			test.event(r)
			r.wantResponse(second, test.want)
		})
	}
}

func TestShedRequestIsNoErrorOfItsVersion(t *testing.T) {
	r := newBusyRig(t, "queue-timeout=10ms")
	r.wantResponse(r.visit("GET /"), "503", "Retry-After: 5", "overloaded")

	report, _ := r.traffic("web").take()
	if report.Revisions[1] != (route.Counters{Shed: 1}) || report.Arrivals != 2 || report.LimitedArrivals != 2 || report.Occupied != 1 {
		t.Errorf("the report is %+v", report)
	}
}

func TestWhatGivesNoFurtherPlace(t *testing.T) {
	tests := []struct {
		name  string
		event func(*busyRig)
	}{
		{"the visitor has left", (*busyRig).abandonFirst},
		{"another timeout for the same port", func(r *busyRig) { r.route("queue-timeout=0s timeout=2h", nil) }},
		{"an ejected task", func(r *busyRig) {
			r.addTask("b", 1)
			r.backendOf("b").record.eject(route.SymptomErrors, time.Now().Add(time.Hour))
		}},
		{"a task of the other version", func(r *busyRig) {
			r.route("queue-timeout=0s", &route.Split{Revisions: []uint64{1}, Percent: 50})
			r.addTask("b", 2)
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, "queue-timeout=0s")
			test.event(r)
			r.wantResponse(r.visit("GET /", "Cookie: skein-web-version=new-1"), "overloaded")
		})
	}
}

func TestWhatFreesAPlace(t *testing.T) {
	tests := []struct {
		name, options string
		event         func(*busyRig)
	}{
		{"the timeout", "timeout=50ms", func(r *busyRig) { r.wantResponse(r.first, "504") }},
		{"a route without a timeout", "timeout=0s", func(r *busyRig) {
			r.awaitQueue(0, 0)
			r.release <- struct{}{}
			r.wantResponse(r.first, "task a")
		}},
		{"no timeout and no visitor", "timeout=0s", (*busyRig).abandonFirst},
		{"a response for nobody", "", func(r *busyRig) {
			r.abandonFirst()
			r.release <- struct{}{}
		}},
		{"a drain", "", func(r *busyRig) {
			r.abandonFirst()
			r.state("a", stateDraining)
		}},
		{"a broken upload", "buffer-uploads=off", func(r *busyRig) {
			r.release <- struct{}{}
			upload := r.visit("POST /slow", "Content-Length: 9")
			<-r.arrived
			upload.Close()
		}},
		{"the header of a stream", "", func(r *busyRig) {
			r.release <- struct{}{}
			stream := r.visit("GET /stream")
			status, _ := bufio.NewReader(stream).ReadString('\n')
			r.want(status, "200")
			r.awaitQueue(0, 0)
			stream.Close()
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, test.options)
			test.event(r)

			r.awaitQueue(0, 0)
			r.await("all handlers have returned", func() bool { return r.open.Load() == 0 })
		})
	}
}

func TestVisitorWhoLeavesTheQueueCostsNothing(t *testing.T) {
	tests := []struct{ name, body string }{{"GET", ""}, {"POST", "order"}}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, "")
			second := r.visit(test.name+" /", fmt.Sprint("Content-Length: ", len(test.body)))
			fmt.Fprint(second, test.body)
			r.awaitQueue(1, 1)

			second.Close()
			r.release <- struct{}{}
			r.await("all handlers have returned", func() bool { return r.open.Load() == 0 })

			if left := r.counted().LeftQueue; left != 1 || len(r.arrived) > 0 {
				t.Errorf("%d have left the queue, and the task got %d further requests", left, len(r.arrived))
			}
		})
	}
}

func TestStickyClientWaitsForItsTask(t *testing.T) {
	tests := []struct {
		name  string
		event func(*busyRig)
		want  string
	}{
		{"it responds", func(r *busyRig) { r.release <- struct{}{} }, "task a"},
		{"it leaves", func(r *busyRig) { r.state("a", stateDraining) }, "task b"},
		{"it hangs", func(r *busyRig) {
			r.abandonFirst()
			unanswered := &r.backendOf("a").places.unanswered
			unanswered.Store(new(unanswered.Load().Add(-hangsAfter)))
			r.traffic("web").queue.Dispatch()
		}, "task b"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, "sticky=true")
			r.addTask("b", 1)
			sticky := r.visit("GET /", "Cookie: skein-web="+r.backendOf("a").cookie)
			r.awaitQueue(1, 1)
			r.wantResponse(r.visit("GET /"), "task b")

			test.event(r)
			r.wantResponse(sticky, test.want)
		})
	}
}

func TestAbortedCanaryGivesUpItsQueue(t *testing.T) {
	r := newBusyRig(t, "")
	r.route("", &route.Split{Revisions: []uint64{1}, Percent: 100})
	r.addTask("b", 2)
	second := r.visit("GET /")
	r.awaitQueue(1, 1)

	r.route("", &route.Split{Revisions: []uint64{1}})
	r.wantResponse(second, "task b")
}

func TestTestRequestsHaveOneMorePlace(t *testing.T) {
	r := newBusyRig(t, "")
	for range 3 {
		r.visit("GET /slow", "User-Agent: "+checkup.ProbeAgent)
	}
	r.awaitQueue(2, 2)

	if report, _ := r.traffic("web").take(); report.Arrivals != 1 {
		t.Errorf("%d arrivals are counted, want only the visitor's", report.Arrivals)
	}
}

func TestRetryFreesItsFirstPlace(t *testing.T) {
	r := newBusyRig(t, "")
	r.closedTask("web", "b")
	second := r.visit("GET /")
	r.awaitQueue(1, 1)

	r.release <- struct{}{}
	r.wantResponse(second, "task a")
	r.awaitQueue(0, 0)
}

func TestQueueOutlastsACrashOfTheOnlyTask(t *testing.T) {
	tests := []struct {
		name, options string
		event         func(*busyRig)
		want          string
	}{
		{"it is replaced", "hold=5m", func(r *busyRig) {
			r.mesh.Endpoints = r.mesh.Endpoints.Without("a")
			r.apply()
			r.addTask("b", 1)
		}, "task b"},
		{"it stays with a closed port", "hold=10ms", func(*busyRig) {}, "502"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBusyRig(t, test.options)
			fatal := r.visit("POST /crash", "Content-Length: 1")
			fmt.Fprint(fatal, "x")
			r.awaitQueue(1, 1)
			queued := r.visit("POST /", "Content-Length: 5")
			fmt.Fprint(queued, "order")
			r.awaitQueue(2, 1)

			r.release <- struct{}{}
			r.wantResponse(fatal, "502")
			r.awaitQueue(0, 0)

			test.event(r)
			r.wantResponse(queued, test.want)
		})
	}
}

func TestExtraWaitAfterAHold(t *testing.T) {
	type span struct{ from, to int64 }
	tests := []struct {
		name    string
		holds   []span
		givesUp bool
		at      int64
		want    time.Duration
	}{
		{name: "no hold", at: 15},
		{name: "just after it", holds: []span{{0, 15}}, at: 15, want: 15 * time.Second},
		{name: "a younger request tries a starting task again", holds: []span{{0, 14}, {13, 15}}, at: 75, want: 15 * time.Second},
		{name: "a service at 90 % of its capacity has just caught up", holds: []span{{0, 15}}, at: 150, want: 15 * time.Second},
		{name: "long after it", holds: []span{{0, 15}}, at: 151},
		{name: "a later hold", holds: []span{{0, 15}, {100, 101}}, at: 101, want: time.Second},
		{name: "an outage", holds: []span{{0, 3600}}, at: 3600, want: maxExtraWait},
		{name: "visitors leave", holds: []span{{0, 15}}, givesUp: true, at: 16},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var b backlog
			for _, held := range test.holds {
				b.beginHold(time.Unix(held.from, 0))
				b.endHold(time.Unix(held.to, 0))
			}
			if test.givesUp {
				b.giveUp()
			}

			if got := b.extraWait(time.Unix(test.at, 0)); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
