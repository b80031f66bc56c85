package proxy

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/requestspb"
	"skein/manager/api/route"
)

func (r *rig) recentRequests() (text string) {
	reply, err := r.Requests().Recent(r.t.Context(), &requestspb.Query{AllServices: true, Limit: 10})
	r.must(err)
	for _, rec := range reply.Records {
		text += fmt.Sprintf("%d %s%s %s task=%s shed=%v", rec.Status, rec.Host, rec.Path, rec.Client, rec.TaskId, rec.Shed)
	}
	return text
}

func TestWhichRequestsAreKept(t *testing.T) {
	for _, tc := range []struct{ name, service, options, agent, want string }{
		{"masked", "web", "", "", "200 shop.test/reset/* 192.0.2.0/24 task=a shed=false"},
		{"with an access log", "web", "log=on", "", "200 shop.test/reset/T0KEN 192.0.2.1 task=a shed=false"},
		{"answered by the proxy", "web", "maintenance=on", "", "503 shop.test/reset/* 192.0.2.0/24 task= shed=false"},
		{"a test request", "web", "", checkup.ProbeAgent, ""},
		{"the web UI", route.PageID, "", "", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			r.page = newPageTransport(func(context.Context) (net.Conn, error) { return nil, net.ErrClosed })
			r.service(tc.service, "shop.test "+tc.options, nil)
			r.task(tc.service, "a", 1, nil)

			req := httptest.NewRequest("GET", "http://shop.test/reset/T0KEN?key=secret", nil)
			req.Header.Set("User-Agent", tc.agent)
			r.ServeHTTP(httptest.NewRecorder(), req)

			r.service(tc.service, "renamed.test", nil)
			if got := r.recentRequests(); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}

			r.Leave(t.Context())
			if got := r.recentRequests(); got != "" {
				t.Errorf("without the service, %q is still kept", got)
			}
		})
	}
}

func TestAShedRequestIsKeptAsOverload(t *testing.T) {
	r := newBusyRig(t, "queue-timeout=1ms")
	r.wantResponse(r.visit("GET /"), "503")
	r.want(r.recentRequests(), "503 shop.test/ 127.0.0.0/24 task= shed=true")
}

func TestSumsHaveTheTimeAtTheTaskAndBrokenBodies(t *testing.T) {
	r := newBodyRig(t, "queue-timeout=1ms", time.Hour, "GET")
	r.begin(pageHeader)
	r.wantResponse(r.visit("GET /"), "503")

	r.toProxy.Close()
	r.wantResponse(r.first)

	reply, err := r.Requests().Recent(t.Context(), &requestspb.Query{AllServices: true, Limit: 10, Grouping: requestspb.Grouping_BY_PATH})
	r.must(err)

	// The shed request has reached no task, and so belongs to no revision.
	byRevision := map[uint64]*requestspb.Group{}
	for _, sum := range reply.Groups {
		byRevision[sum.Revision] = sum
	}
	if sum := byRevision[1]; sum.GetErrors() != 1 || sum.GetReachedTask() != 1 || sum.GetAtTask() == 0 || sum.GetAtTask() >= sum.GetTotal() {
		t.Errorf("the sum of the task's revision is %v", sum)
	}
	if sum := byRevision[0]; sum.GetShed() != 1 || sum.GetReachedTask() != 0 {
		t.Errorf("the sum without a revision is %v", sum)
	}
}

func TestWhatADrainCutsIsKeptAndLogged(t *testing.T) {
	for _, tc := range []struct {
		name, request, lines string
		clientLeaves         bool
		want                 requestspb.Cut
		openStreams          uint32
	}{
		{name: "a WebSocket", request: "GET /", lines: upgradeLines, want: requestspb.Cut_WEBSOCKET, openStreams: 1},
		{name: "an event stream", request: "GET /?text/event-stream", lines: eventsLine, want: requestspb.Cut_STREAM, openStreams: 1},
		{name: "a download", request: "GET /?text/csv", want: requestspb.Cut_RESPONSE},
		{name: "the stream of a POST", request: "POST /?text/event-stream", want: requestspb.Cut_RESPONSE},
		{name: "a download whose client leaves", request: "GET /?text/csv", clientLeaves: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test log=on", nil)
			r.setStreamGrace(time.Hour)
			task := httptest.NewServer(streamingTask("old"))
			t.Cleanup(task.Close)
			r.endpoint("web", "old", 1, task.Listener.Addr().(*net.TCPAddr).Port)

			ask := func(q *requestspb.Query) *requestspb.Reply {
				q.ServiceIds = []string{"web"}
				reply, err := r.Requests().Recent(t.Context(), q)
				r.must(err)
				return reply
			}

			response := r.openResponse(tc.request, tc.lines)
			if open := ask(&requestspb.Query{CountStreams: true}).OpenStreams.ByTask["old"]; open != tc.openStreams {
				t.Errorf("the task has %d open streams, want %d", open, tc.openStreams)
			}

			r.state("old", stateDraining)
			switch {
			case tc.clientLeaves:
				response.Close()
			case tc.want == requestspb.Cut_WEBSOCKET:
				r.hurryDrainsOf([]string{"web"})
			default:
				task.CloseClientConnections()
			}

			r.await("the end of the response", func() bool { return len(ask(&requestspb.Query{Limit: 1}).Records) == 1 })
			if rec := ask(&requestspb.Query{Limit: 1}).Records[0]; rec.Cut != tc.want || rec.BrokeOff || rec.TaskId != "old" {
				t.Errorf("kept %v, want the cut %v", rec, tc.want)
			}

			defer r.lock()()
			if logged := r.logged.String(); strings.Contains(logged, "cut=drain") == tc.clientLeaves || strings.Contains(logged, "err=") {
				t.Errorf("logged %q", logged)
			}
		})
	}
}

func TestRequestWhoseTaskStopsBeforeTheHeader(t *testing.T) {
	for state, want := range map[string]requestspb.Cut{stateDraining: requestspb.Cut_RESPONSE, stateReady: requestspb.Cut_NOT_CUT} {
		t.Run(state, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test", nil)
			arrived, stops := make(chan struct{}), make(chan struct{})
			r.task("web", "old", 1, func(http.ResponseWriter, *http.Request) {
				close(arrived)
				<-stops
				panic(http.ErrAbortHandler)
			})

			upload := r.post("http://shop.test/")
			<-arrived
			r.state("old", state)
			close(stops)
			r.want(<-upload, "502")

			var records []*requestspb.Record
			r.await("the record", func() bool {
				reply, err := r.Requests().Recent(t.Context(), &requestspb.Query{ServiceIds: []string{"web"}, Limit: 1})
				r.must(err)
				records = reply.Records
				return len(records) == 1
			})
			if records[0].Cut != want {
				t.Errorf("kept %v, want the cut %v", records[0], want)
			}
		})
	}
}
