package proxy

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The route allows one retry, and has three tasks that all fail in the same way.
func TestHowOftenARequestIsTried(t *testing.T) {
	tests := []struct {
		name         string
		method, body string
		failure      error
		// hadConnection is as when HTTP/2 loses a connection that may have taken a part of the body, and then dials another.
		hadConnection bool
		want          int32
	}{
		{name: "a GET without a response", method: "GET", failure: io.EOF, want: 2},
		{name: "a GET with a body", method: "GET", body: "query", failure: io.EOF, want: 1},
		{name: "a GET that times out", method: "GET", failure: context.DeadlineExceeded, want: 1},
		{name: "a POST without a body", method: "POST", failure: io.EOF, want: 1},
		{name: "a DELETE without a body", method: "DELETE", failure: io.EOF, want: 1},
		{name: "a refused connection", method: "POST", body: "order", failure: errConnect, want: 2},
		{name: "a refused second connection", method: "POST", body: "order", failure: errConnect, hadConnection: true, want: 1},
		{name: "a slow connection", method: "POST", body: "order", failure: errSlow, want: maxDetours + 2},
		{name: "a slow second connection", method: "POST", body: "order", failure: errSlow, hadConnection: true, want: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test retries=1 hold=0s", nil)
			for _, id := range []string{"a", "b", "c"} {
				r.closedTask("web", id)
			}

			var attempts atomic.Int32
			fail := func(ctx context.Context) (*watchedConn, error) {
				if attempts.Add(1) > test.want {
					return nil, errLate // This ends what might be an endless loop.
				}
				if test.hadConnection {
					httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{})
				}
				return nil, test.failure
			}
			for _, b := range r.table.Load().find("shop.test", "/").rotation.Load().rest.backends {
				b.http1.dial = fail
			}

			req, err := http.NewRequest(test.method, "http://shop.test/", strings.NewReader(test.body))
			r.must(err)
			resp, err := r.client.Do(req)
			r.must(err)
			resp.Body.Close()

			if got := attempts.Load(); got != test.want {
				t.Errorf("%d attempts, want %d", got, test.want)
			}
		})
	}
}

func TestRetryAfterAReusedConnectionFails(t *testing.T) {
	tests := []struct {
		name          string
		method, path  string
		timeout       time.Duration
		clientHasLeft bool
		wantRetry     bool
	}{
		{name: "a GET", method: "GET", path: "/close", wantRetry: true},
		{name: "a POST", method: "POST", path: "/close"},
		{name: "the response has begun", method: "GET", path: "/partial"},
		{name: "the task is slow", method: "GET", path: "/hang", timeout: time.Millisecond},
		{name: "the client has left", method: "GET", path: "/hang", clientHasLeft: true},
	}
	server := httptest.NewServer(http.HandlerFunc(failByPath))
	defer server.Close()

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			// In virtual time the idle connection cannot expire, however busy the machine is.
			synctest.Test(t, func(t *testing.T) {
				pool := &direct{dial: func(context.Context) (*watchedConn, error) {
					conn, err := net.DialTCP("tcp", nil, server.Listener.Addr().(*net.TCPAddr))
					return &watchedConn{TCPConn: conn, closed: func() {}}, err
				}}
				defer pool.closeIdle(0)
				postAndRead(t, pool, server.URL, 0)

				retried := false
				pool.timeout = test.timeout
				pool.dial = func(context.Context) (*watchedConn, error) {
					retried = true
					return nil, errConnect
				}

				ctx, leave := context.WithCancel(t.Context())
				defer leave()
				if test.clientHasLeft {
					leave()
				}
				req, err := http.NewRequestWithContext(ctx, test.method, server.URL+test.path, nil)
				if err != nil {
					t.Fatal(err)
				}

				if _, err := pool.RoundTrip(req); err == nil || retried != test.wantRetry {
					t.Errorf("error %v, retried: %v; want an error, retried: %v", err, retried, test.wantRetry)
				}
			})
		})
	}
}

func failByPath(w http.ResponseWriter, req *http.Request) {
	switch req.URL.Path {
	case "/close":
		panic(http.ErrAbortHandler)
	case "/partial":
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n")
	case "/hang":
		<-req.Context().Done()
	default:
		http.NotFound(w, req)
	}
}
