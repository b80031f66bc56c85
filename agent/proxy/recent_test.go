package proxy

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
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
	if sum := reply.Groups[0]; sum.Errors != 1 || sum.Shed != 1 || sum.ReachedTask != 1 || sum.AtTask >= sum.Total {
		t.Errorf("the sum is %v", sum)
	}
}
