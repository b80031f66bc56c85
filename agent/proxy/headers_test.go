package proxy

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// serveWithOwnHeaders is an app that sets each header which the test's route changes.
func serveWithOwnHeaders(w http.ResponseWriter, req *http.Request) {
	w.Header()["X-Frame-Options"] = []string{"one", "two"}
	w.Header().Set("X-Powered-By", "app")
	w.Header().Set("Cache-Control", "private")

	switch req.URL.Path {
	case "/missing":
		w.WriteHeader(http.StatusNotFound)
	case "/hints":
		w.WriteHeader(http.StatusEarlyHints)
	case "/broken":
		panic(http.ErrAbortHandler)
	case "/socket":
		w.Header().Set("Connection", "Upgrade")
		w.Header().Set("Upgrade", "websocket")
		w.WriteHeader(http.StatusSwitchingProtocols)
	}
}

func TestResponseHeaders(t *testing.T) {
	const cached = "public,max-age=600"
	const edits = "response-headers.x-frame-options=DENY response-headers.X-Powered-By= response-headers.Date= response-headers.Cache-Control=" + cached

	tests := []struct {
		name, options, path, body string
		noTask                    bool
		status                    int
		cacheControl              string
	}{
		{name: "from the app", status: 200, cacheControl: cached},
		{name: "from the app by HTTP/2", options: "protocol=h2c", status: 200, cacheControl: cached},
		{name: "through the queue", options: "max-concurrency=1", status: 200, cacheControl: cached},
		{name: "after early hints", path: "/hints", status: 200, cacheControl: cached},
		{name: "a WebSocket", path: "/socket", status: 101, cacheControl: cached},
		{name: "the app's error", path: "/missing", status: 404, cacheControl: "private"},
		{name: "redirect to HTTPS", options: "https=always", status: 308, cacheControl: cached},
		{name: "redirect to a host", options: "redirect=b.test", status: 308, cacheControl: cached},
		{name: "basic auth", options: "password=ann:$2a$04$" + strings.Repeat("x", 53), status: 401},
		{name: "allowlist", options: "allow=192.0.2.1", status: 403},
		{name: "a large body", options: "max-body=1", body: "order", status: 413},
		{name: "a broken task", path: "/broken", status: 502},
		{name: "no task", options: "hold=0", noTask: true, status: 503},
		{name: "maintenance", options: "maintenance=on", status: 503, cacheControl: "no-store"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "a.test "+edits+" "+test.options, nil)
			if !test.noTask {
				app := httptest.NewUnstartedServer(http.HandlerFunc(serveWithOwnHeaders))
				app.Config.Protocols = new(http.Protocols)
				app.Config.Protocols.SetHTTP1(true)
				app.Config.Protocols.SetUnencryptedHTTP2(true)
				app.Start()
				t.Cleanup(app.Close)
				r.endpoint("web", "task", 1, app.Listener.Addr().(*net.TCPAddr).Port)
			}

			req, err := http.NewRequest(http.MethodGet, "http://a.test"+test.path, strings.NewReader(test.body))
			r.must(err)
			if test.status == http.StatusSwitchingProtocols {
				req.Header.Set("Connection", "Upgrade")
				req.Header.Set("Upgrade", "websocket")
			}
			got, err := r.client.Do(req)
			r.must(err)
			defer got.Body.Close()

			if got.StatusCode != test.status {
				t.Errorf("got status %d, want %d", got.StatusCode, test.status)
			}
			wanted := http.Header{"X-Frame-Options": {"DENY"}, "X-Powered-By": nil, "Date": nil, "Cache-Control": strings.Fields(test.cacheControl)}
			for name, want := range wanted {
				if !slices.Equal(got.Header[name], want) {
					t.Errorf("%s: got %q, want %q", name, got.Header[name], want)
				}
			}
		})
	}
}

func TestResponseHeadersOfAShedRequest(t *testing.T) {
	r := newRig(t)
	r.service("web", "a.test max-concurrency=1 queue-timeout=0 response-headers.X-Frame-Options=DENY response-headers.Cache-Control=public", nil)
	arrived, release := make(chan struct{}), make(chan struct{})
	r.task("web", "task", 1, func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		close(arrived)
		<-release
	})
	first := r.post("http://a.test")
	<-arrived

	r.want(r.raw("GET / HTTP/1.0\r\nHost: a.test\r\n\r\n")(), " 503 ", "X-Frame-Options: DENY", "Cache-Control: no-store")

	close(release)
	r.want(<-first, "200")
}
