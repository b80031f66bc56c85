package proxy

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"skein/agent/proxy/queue"
	"skein/manager/api"
	"skein/manager/api/route"
)

// headerOfFields reads "NAME=VALUE NAME=VALUE".
func headerOfFields(fields string) http.Header {
	header := http.Header{}
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, "=")
		header.Set(name, value)
	}
	return header
}

func TestLaneOfARequest(t *testing.T) {
	const html, ownPage = "Accept=text/html,application/xhtml+xml ", "Referer=http://shop.example.co.uk:8080/cart "
	tests := []struct {
		name, method, fields string
		want                 route.Lane
	}{
		{"a typed address", "GET", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=none", route.LaneNavigation},
		{"a reload", "GET", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=same-origin", route.LaneNavigation},
		{"an own frame", "GET", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=same-origin Sec-Fetch-Dest=iframe", route.LaneSite},
		{"a frame in another site", "GET", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=cross-site Sec-Fetch-Dest=iframe", route.LaneNavigation},
		{"a script", "GET", "Sec-Fetch-Mode=no-cors Sec-Fetch-Site=same-origin", route.LaneSite},
		{"a fetch of HTML", "GET", html + "Sec-Fetch-Mode=cors Sec-Fetch-Site=same-origin", route.LaneSite},
		{"a call from a subdomain", "OPTIONS", "Sec-Fetch-Mode=cors Sec-Fetch-Site=same-site", route.LaneSite},
		{"a form", "POST", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=same-origin", route.LaneSite},
		{"a payment provider's form", "POST", "Sec-Fetch-Mode=navigate Sec-Fetch-Site=cross-site Origin=null", route.LaneSite},
		{"an image in another site", "GET", "Sec-Fetch-Mode=no-cors Sec-Fetch-Site=cross-site", route.LaneOther},
		{"Node's fetch", "GET", "Sec-Fetch-Mode=cors", route.LaneOther},
		{"a webhook", "POST", "Accept=*/*", route.LaneOther},
		{"a webhook that accepts HTML", "POST", html, route.LaneOther},
		{"plain HTTP: a link", "GET", html + ownPage, route.LaneNavigation},
		{"plain HTTP: a script", "GET", ownPage, route.LaneSite},
		{"plain HTTP: jQuery loads HTML", "GET", html + ownPage + "X-Requested-With=XMLHttpRequest", route.LaneSite},
		{"plain HTTP: a form", "POST", html + ownPage, route.LaneSite},
		{"plain HTTP: a WebSocket from a subdomain", "GET", "Origin=http://WWW.example.co.uk", route.LaneSite},
		{"plain HTTP: another site with that suffix", "GET", "Referer=http://other.co.uk/", route.LaneOther},
		{"plain HTTP: a broken referrer", "GET", "Referer=%zz", route.LaneOther},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := &http.Request{Method: test.method, Header: headerOfFields(test.fields)}
			if got := laneOf(r, "shop.example.co.uk"); got != test.want {
				t.Errorf("got lane %d, want %d", got, test.want)
			}
		})
	}
}

func TestLaneInTheQueue(t *testing.T) {
	tests := []struct {
		name, method, fields string
		want                 queue.Lane
	}{
		{"a page load", "GET", "Accept=text/html", queue.LaneNavigation},
		{"a script", "GET", "Sec-Fetch-Site=same-origin", queue.LaneSite},
		{"a crawler", "GET", "Accept=*/*", queue.LaneReaders},
		{"a link checker", "HEAD", "", queue.LaneReaders},
		{"a webhook", "POST", "", queue.LaneOther},
		{"a front end on another domain", "GET", "Sec-Fetch-Site=cross-site", queue.LaneOther},
		{"plain HTTP: a front end on another domain", "GET", "Origin=http://other.test", queue.LaneOther},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := &http.Request{Method: test.method, Header: headerOfFields(test.fields)}
			x := &exchange{in: r, lane: laneOf(r, "shop.test")}
			if got := x.queueLane(); got != test.want {
				t.Errorf("got lane %d, want %d", got, test.want)
			}
		})
	}
}

func TestWhichRequestsHaveOvertime(t *testing.T) {
	const ownPage, bySite = "Referer=http://shop.test/ ", "Sec-Fetch-Site=same-origin "
	tests := []struct {
		name, method, path, fields string
		want                       bool
	}{
		{"a script", "GET", "/bundle", bySite + "Sec-Fetch-Dest=script", true},
		{"a style", "GET", "/theme", bySite + "Sec-Fetch-Dest=style", true},
		{"an image", "GET", "/logo.png", bySite + "Sec-Fetch-Dest=image", false},
		{"an API call that looks like a script", "GET", "/api/chart.js", bySite + "Sec-Fetch-Dest=empty", false},
		{"a script in another site", "GET", "/app.js", "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=script", false},
		{"plain HTTP: a script", "GET", "/app.js?v=2", ownPage, true},
		{"plain HTTP: a module", "GET", "/app.mjs", ownPage, true},
		{"plain HTTP: a style", "GET", "/APP.CSS", ownPage, true},
		{"plain HTTP: an API call", "GET", "/api/cart.json?from=app.js", ownPage, false},
		{"plain HTTP: jQuery calls the API", "GET", "/cart.js", ownPage + "X-Requested-With=XMLHttpRequest", false},
		{"plain HTTP: a form", "POST", "/cart/add.js", ownPage, false},
		{"plain HTTP: a page", "GET", "/packages/chart.js", ownPage + "Accept=text/html", false},
		{"plain HTTP: a crawler", "GET", "/app.js", "", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := httptest.NewRequest(test.method, test.path, nil)
			r.Header = headerOfFields(test.fields)
			x := &exchange{in: r, lane: laneOf(r, "shop.test"), to: &target{}}

			x.to.QueueTimeout = 5 * time.Second
			if got := x.overtime(); got != 0 {
				t.Errorf("got %v with an explicit queue-timeout, or under an older leader", got)
			}

			var want time.Duration
			if test.want {
				want = 10 * time.Second
			}
			x.to.ScriptQueueTimeout = 15 * time.Second
			if got := x.overtime(); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}

func TestScriptOutwaitsALaterAPICall(t *testing.T) {
	r := newBusyRig(t, "")
	limited := route.Route{Host: "shop.test", Path: "/", MaxConcurrency: 1, Timeout: time.Hour}
	limited.QueueTimeout = 10 * time.Millisecond
	limited.ScriptQueueTimeout = time.Hour
	record, err := json.Marshal(route.Service{Routes: []route.Route{limited}})
	r.must(err)
	r.mesh.Services = r.mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", Name: "web", RoutesJson: record})
	r.apply()

	r.visit("GET /app.js", "Referer: http://shop.test/")
	r.awaitQueue(1, 1)
	r.wantResponse(r.visit("GET /api/cart", "Referer: http://shop.test/"), "503")
	r.awaitQueue(1, 1)

	r.release <- struct{}{}
	r.want(<-r.arrived, "/app.js")
}

func TestAssetOvertakesANewVisitor(t *testing.T) {
	r := newBusyRig(t, "")
	newcomer := r.visit("GET /", "Accept: text/html")
	r.awaitQueue(1, 1)
	r.visit("GET /app.js", "Referer: http://shop.test/")
	r.awaitQueue(2, 1)

	r.release <- struct{}{}
	r.want(<-r.arrived, "/app.js")
	newcomer.Close()
	r.await("the newcomer has left", func() bool { return r.counted().LeftQueue == 1 })

	report, _ := r.traffic("web").take()
	want := route.Lanes{
		route.LaneSite:       {Arrivals: 1},
		route.LaneNavigation: {Arrivals: 1, Unplaced: 1},
		route.LaneOther:      {Arrivals: 1, Completed: 1, TaskMicros: report.Revisions[1].TaskMicros},
	}
	if report.Lanes != want {
		t.Errorf("the report has %+v, want %+v", report.Lanes, want)
	}
}
