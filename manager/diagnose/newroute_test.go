package diagnose

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"

	"skein/manager/api/certificate"
	"skein/manager/api/route"
)

func TestTheRequestToANewAddress(t *testing.T) {
	for _, tc := range []struct {
		name             string
		status           int // 0: no response
		location, closed string
		route            string // JSON
		ordering         bool
		wantCheck        string
		wantRequests     int64
	}{
		{name: "a page", status: 200, wantRequests: 1},
		{name: "an API without a front page", status: 404, wantRequests: 1},
		{name: "the app's own login", status: 401, wantRequests: 1},
		{name: "a login elsewhere", status: 302, location: "https://login.test/", wantRequests: 1},
		{name: "a slow page", wantRequests: 1},
		{name: "a server error", status: 500, wantCheck: "probe", wantRequests: 1},
		{name: "wrong allowed hosts", status: 400, wantCheck: "probe", wantRequests: 1},
		{name: "a loop", status: 302, location: "/app", wantCheck: "redirect", wantRequests: maxRedirects},
		{name: "no HTTPS", status: 302, location: "https://a.test/app", wantCheck: "redirect", wantRequests: 1},
		{name: "no HTTPS yet", status: 302, location: "https://a.test/app", ordering: true, wantRequests: 1},
		{name: "the first node is closed", status: 500, closed: "192.0.2.1:80", wantCheck: "probe", wantRequests: 1},
		{name: "a sleeping service", status: 500, route: `{"Tasks":0}`},
		{name: "basic auth", status: 500, route: `{"PasswordOf":["a.test"]}`},
		{name: "maintenance mode", status: 503, route: `{"Maintenance":true}`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var requests atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				if tc.status == 0 {
					<-r.Context().Done()
					return
				}
				w.Header().Set("Location", tc.location)
				w.WriteHeader(tc.status)
			}))
			defer server.Close()
			dial := func(_ context.Context, network, address string) (net.Conn, error) {
				if address == tc.closed {
					return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
				}
				return net.Dial(network, server.Listener.Addr().String())
			}

			listed := route.Status{Route: route.Route{Host: "a.test", Path: "/app"}, Tasks: 1}
			if tc.route != "" {
				set(&listed, tc.route)
			}
			w := newWorld()
			w.nodes[0].Status.Addr = "192.0.2.1"
			w.nodes[1].Status.Addr = "192.0.2.2"
			w.paths["/skein/routes"] = []route.Status{listed}
			if tc.ordering {
				w.paths["/skein/certificates"] = []certificate.Status{{Name: "a.test", State: certificate.Ordering}}
			}

			answer, err := Why(t.Context(), w.get, dial, "address/a.test/app")
			if err != nil {
				t.Fatal(err)
			}
			checks := ""
			for _, f := range answer.Findings {
				checks += f.Check
			}
			if checks != tc.wantCheck || requests.Load() != tc.wantRequests {
				t.Errorf("%+v after %d requests, want %q after %d", answer.Findings, requests.Load(), tc.wantCheck, tc.wantRequests)
			}
		})
	}
}
