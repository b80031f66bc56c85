package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

func TestRequestFromInsidePassesOnlyItsOwnGates(t *testing.T) {
	r := newRig(t)
	hash, err := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	r.must(err)
	password := " password=ann:" + string(hash)

	r.echoing("web", "shop.test"+password+" allow=10.0.0.0/8", "")
	r.echoing("api", "shop.test/api", "")
	r.echoing("admin", "shop.test/admin"+password, "")
	r.echoing("local", "local.test allow=127.0.0.0/8", "")
	r.echoing("safe", "safe.test https=always"+password, "")

	for _, tc := range []struct {
		name, host, path, url string
		want                  int
		wantErr               error
	}{
		{name: "its own path", host: "shop.test", path: "/", url: "http://shop.test/", want: 200},
		{name: "a page of the route", host: "shop.test", path: "/", url: "http://shop.test/login", want: 200},
		{name: "gates that it inherits", host: "shop.test", path: "/api", url: "http://shop.test/api", want: 200},
		{name: "the route from which it inherits", host: "shop.test", path: "/api", url: "http://shop.test/", want: 403},
		{name: "a route below it", host: "shop.test", path: "/", url: "http://shop.test/admin", want: 403},
		{name: "what a task may take for that route", host: "shop.test", path: "/", url: "http://shop.test/Admin", want: 401},
		{name: "another host, open to loopback", host: "shop.test", path: "/", url: "http://local.test/", want: 403},
		{name: "HTTPS before the certificate", host: "safe.test", path: "/", url: "https://safe.test/", want: 200},
		{name: "HTTPS that will never come", host: "shop.test", path: "/", url: "https://shop.test/", wantErr: route.ErrNoHTTPS},
		{name: "a route that is not in the table yet", host: "shop.test", path: "/new", url: "http://shop.test/new", wantErr: route.ErrNotInTable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, tc.url, nil)
			request.Header.Set("User-Agent", checkup.ProbeAgent)

			response, err := r.TestTransport(route.Route{Host: tc.host, Path: tc.path}).RoundTrip(request)
			if !errors.Is(err, tc.wantErr) {
				t.Fatalf("got %v, want %v", err, tc.wantErr)
			}
			if err != nil {
				return
			}
			defer response.Body.Close()

			if response.StatusCode != tc.want {
				t.Errorf("got %d, want %d", response.StatusCode, tc.want)
			}
		})
	}

	t.Run("a visitor who looks like a test request", func(t *testing.T) {
		request := httptest.NewRequest(http.MethodGet, "http://shop.test/", nil)
		request.RemoteAddr = insideClient
		request.Header.Set("User-Agent", checkup.ProbeAgent)
		request.Header.Set(route.TestRevisionHeader, "1")
		response := httptest.NewRecorder()
		r.ServeHTTP(response, request)

		if response.Code != http.StatusForbidden {
			t.Errorf("got %d, want 403", response.Code)
		}
	})
}

func TestGRPCCallFromInside(t *testing.T) {
	r := newRig(t)
	r.service("rpc", "rpc.test allow=10.0.0.0/8", nil)

	task := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		w.Header().Set("Content-Type", "application/grpc")
		fmt.Fprintf(w, "%s %s", req.Proto, body)
	}))
	task.Config.Protocols = new(http.Protocols)
	task.Config.Protocols.SetUnencryptedHTTP2(true)
	task.Start()
	defer task.Close()
	r.endpoint("rpc", "rpc", 1, task.Listener.Addr().(*net.TCPAddr).Port)

	call, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://rpc.test/a/b", strings.NewReader("call"))
	call.Header = http.Header{"User-Agent": {checkup.ProbeAgent}, "Content-Type": {"application/grpc"}}
	response, err := r.TestTransport(route.Route{Host: "rpc.test", Path: "/"}).RoundTrip(call)
	r.must(err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	r.must(err)
	r.want(string(body), "HTTP/2.0 call")
}
