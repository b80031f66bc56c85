package proxy

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"

	"skein/manager/api/route"
)

const (
	upgradeLines = "Connection: Upgrade\r\nUpgrade: websocket\r\n"
	eventsLine   = "Accept: text/event-stream\r\n"
)

// streamingTask names itself in a header, and keeps each response open until the proxy closes it. The query is the media type.
func streamingTask(id string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.Header["Upgrade"] != nil {
			c, _, _ := http.NewResponseController(w).Hijack()
			defer c.Close()

			fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nTask: %s\r\n%s\r\n", id, upgradeLines)
			if req.URL.RawQuery != "closes="+id {
				_, _ = io.Copy(io.Discard, c)
			}
			return
		}

		w.Header().Set("Task", id)
		w.Header().Set("Content-Type", req.URL.RawQuery)
		_, _ = flushed{w}.Write([]byte("first"))
		<-req.Context().Done()
	}
}

// openedResponse is a response whose header has arrived.
type openedResponse struct {
	task string
	rest *bufio.Reader
	io.Closer
}

// openResponse sends a request without a body, as in "GET /", with further header lines.
func (r *rig) openResponse(request, lines string) openedResponse {
	c, err := r.dial(r.t.Context(), "", ":80")
	r.must(err)
	r.t.Cleanup(func() { c.Close() })

	_, err = fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: shop.test\r\n%s\r\n", request, lines)
	r.must(err)
	reader := bufio.NewReader(c)
	response, err := http.ReadResponse(reader, nil)
	r.must(err)
	return openedResponse{task: response.Header.Get("Task"), rest: reader, Closer: c}
}

func (r *rig) openResponses(count int, request, lines string) (byTask map[string]int) {
	byTask = map[string]int{}
	for range count {
		byTask[r.openResponse(request, lines).task]++
	}
	return byTask
}

func TestStreamsFillANewReplica(t *testing.T) {
	const events = "GET /?text/event-stream"
	sticky := "Cookie: " + cookiePrefix + "web=" + newBackend(backendKey{task: "full"}, nil, &task{}).cookie + "\r\n"

	for _, c := range []struct {
		name, options  string
		request, lines string
		wantAtNew      int // of 8
	}{
		{name: "WebSockets", request: "GET /", lines: upgradeLines, wantAtNew: 8},
		{name: "event streams", request: events, lines: eventsLine, wantAtNew: 8},
		{name: "on a limited route", options: "max-concurrency=2", request: "GET /", lines: upgradeLines, wantAtNew: 8},
		{name: "new clients of a sticky route", options: "sticky=true", request: "GET /", lines: upgradeLines, wantAtNew: 8},
		{name: "sticky clients stay", options: "sticky=true", request: "GET /", lines: upgradeLines + sticky},
		{name: "also under a limit", options: "sticky=true max-concurrency=2", request: "GET /", lines: upgradeLines + sticky},
		{name: "a GET that does not ask takes turns", request: events, wantAtNew: 4},
		{name: "so does a POST", request: "POST /?text/event-stream", lines: eventsLine, wantAtNew: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test "+c.options, nil)
			r.task("web", "full", 1, streamingTask("full"))
			r.openResponses(10, "GET /", upgradeLines)

			r.task("web", "new", 1, streamingTask("new"))
			if got := r.openResponses(8, c.request, c.lines); got["new"] != c.wantAtNew {
				t.Errorf("the tasks got %v, want %d at the new one", got, c.wantAtNew)
			}
		})
	}
}

func TestHandshakesCountAtOnce(t *testing.T) {
	const burst = 12
	r := newRig(t)
	r.service("web", "shop.test", nil)

	// No task responds before all requests have arrived.
	arrived := make(chan struct{})
	var all sync.WaitGroup
	all.Add(burst)
	for _, id := range []string{"a", "b", "c"} {
		r.task("web", id, 1, func(http.ResponseWriter, *http.Request) {
			arrived <- struct{}{}
			all.Done()
			all.Wait()
		})
	}
	r.builder.tasks["web"].byID["a"].streams.Begin()
	r.builder.tasks["web"].byID["b"].streams.Begin()

	for range burst - 1 {
		r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\n" + upgradeLines + "\r\n")
		<-arrived
	}
	for id, count := range r.openStreams("web") {
		if count != 4 && count != 5 {
			t.Errorf("task %s has %d of 13 streams", id, count)
		}
	}

	r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\n" + upgradeLines + "\r\n")
	<-arrived
	r.await("the end of the refused streams", func() bool { return maps.Equal(r.openStreams("web"), map[string]int{"a": 1, "b": 1}) })
}

func TestTaskThatClosesSocketsGetsOnlyItsTurns(t *testing.T) {
	for _, options := range []string{"", "max-concurrency=2"} {
		t.Run(options, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test "+options, nil)
			for _, id := range []string{"a", "b", "broken"} {
				r.task("web", id, 1, streamingTask(id))
			}

			atBroken := 0
			for range 30 {
				if socket := r.openResponse("GET /?closes=broken", upgradeLines); socket.task == "broken" {
					atBroken++
					socket.Close()
					r.await("the end of the socket", func() bool { return r.openStreams("web")["broken"] == 0 })
				}
			}

			// Its first socket comes before anything is known of it.
			if atBroken < 10 || atBroken > 11 {
				t.Errorf("the broken task got %d of 30 sockets", atBroken)
			}
		})
	}
}

func TestFewestStreamsKeepsVersionAndSite(t *testing.T) {
	// The task "full" is in turn, and "empty" has no stream.
	for _, c := range []struct {
		name    string
		service route.Service
		prepare func(empty *backend, ready *rotation)
		want    string
	}{
		{name: "a revision that only scales", want: "empty"},
		{name: "another version", service: route.Service{FormerVersions: map[uint64]uint64{1: 1}}, want: "full"},
		{name: "two revisions of a former version", service: route.Service{FormerVersions: map[uint64]uint64{1: 1, 2: 1}}, want: "empty"},
		{name: "a canary", service: route.Service{Split: &route.Split{Revisions: []uint64{2}, Percent: 10}}, want: "full"},
		{name: "it fails requests", prepare: func(empty *backend, _ *rotation) { empty.record.failures.Store(1) }, want: "full"},
		{name: "its last stream broke", prepare: func(empty *backend, _ *rotation) { empty.streams.Begin().End() }, want: "full"},
		{name: "another site", want: "full", prepare: func(empty *backend, ready *rotation) {
			ready.rest.near = merge(ready.rest.backends, []membership{{backend: empty}}, func(membership) bool { return false })
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			full := newBackend(backendKey{task: "full", revision: 1}, &peer{}, &task{})
			full.streams.Begin()
			empty := newBackend(backendKey{task: "empty", revision: 2}, &peer{}, &task{})

			to := &target{service: &service{Service: c.service, ejector: &ejector{}}}
			to.rotation.Store(&rotation{})
			to.rotate([]membership{{backend: full, ready: true}, {backend: empty, ready: true}})
			if c.prepare != nil {
				c.prepare(empty, to.rotation.Load())
			}

			if got := to.fewestStreams(full, choice{trial: trial{service: to.service}}, anyTask); got.task != c.want {
				t.Errorf("the stream goes to %s, want %s", got.task, c.want)
			}
		})
	}
}

func TestAsksForStream(t *testing.T) {
	for _, c := range []struct {
		method, header string
		want           bool
	}{
		{http.MethodGet, "Upgrade: websocket", true},
		{http.MethodGet, "Accept: text/event-stream", true},
		{http.MethodGet, "Accept: application/json, text/event-stream", true},
		{http.MethodGet, "Accept: */*", false},
		{http.MethodPost, "Accept: text/event-stream", false},
	} {
		t.Run(c.method+" "+c.header, func(t *testing.T) {
			name, value, _ := strings.Cut(c.header, ": ")
			if got := asksForStream(&http.Request{Method: c.method, Header: http.Header{name: {value}}}); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
