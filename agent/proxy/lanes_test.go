package proxy

import (
	"net/http"
	"strings"
	"testing"

	"skein/manager/api/route"
)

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
			r := &http.Request{Method: test.method, Header: http.Header{}}
			for field := range strings.FieldsSeq(test.fields) {
				name, value, _ := strings.Cut(field, "=")
				r.Header.Set(name, value)
			}

			if got := laneOf(r, "shop.example.co.uk"); got != test.want {
				t.Errorf("got lane %d, want %d", got, test.want)
			}
		})
	}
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
