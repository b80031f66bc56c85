package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Whatever a task answered, the next client gets its own response.
func TestOddResponses(t *testing.T) {
	const ok = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n"
	for name, c := range map[string]struct{ sent, want string }{
		"two responses": {ok + "mine" + ok + "more", "mine"},
		"early hints":   {"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + ok + "mine", "103 Early Hints\r\nLink: </a>"},
		"trailer":       {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: Sum\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\n\r\n", "0\r\nSum: 1"},
		"no content":    {"HTTP/1.1 204 No Content\r\n\r\n", " 204 "},
		"large":         {"HTTP/1.1 200 OK\r\nContent-Length: 200003\r\n\r\n" + strings.Repeat("a", 200000) + "end", "aend"},
		"long header":   {"HTTP/1.1 200 OK\r\nA: " + strings.Repeat("a", maxHeaderBytes) + "\r\n\r\n", " 502 "},
		"switching":     {"HTTP/1.1 101 Switching Protocols\r\n\r\n", " 502 "},
		"not HTTP":      {"220 ready\r\n", " 502 "},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test", nil)
			r.task("web", "a", 1, func(w http.ResponseWriter, req *http.Request) {
				if req.URL.Path == "/next" {
					fmt.Fprint(w, "next")
					return
				}
				conn, buffered, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()
				fmt.Fprint(conn, c.sent)
				_, _ = buffered.ReadByte() // and closes at the next request
			})
			r.want(r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n")(), c.want)
			r.want(r.ask("http://shop.test/next", nil), "200 next")
		})
	}
}

func TestStreamIsFlushedAndEndsWithItsClient(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	r.task("web", "a", 1, func(w http.ResponseWriter, req *http.Request) {
		_, _ = io.WriteString(w, "event\n")
		_ = http.NewResponseController(w).Flush()
		<-req.Context().Done()
	})
	resp, err := r.client.Get("http://shop.test/")
	r.must(err)
	r.want(fmt.Sprint(bufio.NewReader(resp.Body).ReadString('\n')), "event")
	resp.Body.Close()
	r.await("the end of the request", func() bool { return r.traffic("web").inFlight.Load() == 0 })
}

// A server may close a connection at its keep-alive timeout although a POST is on the way, so none may be sent near that time.
func TestOldConnectionIsNotReused(t *testing.T) {
	const moment = backendIdle / 10
	tests := []struct {
		name            string
		pauses          []time.Duration // before each request
		readingTime     time.Duration   // of each response
		wantConnections int
	}{
		{name: "steady requests", pauses: []time.Duration{0, 9 * moment, 9 * moment, 9 * moment}, wantConnections: 1},
		{name: "a pause", pauses: []time.Duration{0, 11 * moment}, wantConnections: 2},
		{name: "a pause that ends between two runs of the timer", pauses: []time.Duration{0, moment, 18 * moment}, wantConnections: 2},
		{name: "a client that reads slowly", pauses: []time.Duration{0, 0}, readingTime: 11 * moment, wantConnections: 2},
	}
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				connections := 0
				pool := &direct{dial: func(context.Context) (*watchedConn, error) {
					connections++
					conn, err := net.DialTCP("tcp", nil, server.Listener.Addr().(*net.TCPAddr))
					return &watchedConn{TCPConn: conn, closed: func() {}}, err
				}}
				defer pool.closeIdle(0)

				for _, pause := range tt.pauses {
					time.Sleep(pause)
					postAndRead(t, pool, server.URL, tt.readingTime)
				}

				if connections != tt.wantConnections {
					t.Errorf("opened %d connections, want %d", connections, tt.wantConnections)
				}
			})
		})
	}
}

func postAndRead(t *testing.T, pool *direct, url string, readingTime time.Duration) {
	t.Helper()
	req, err := http.NewRequest(http.MethodPost, url, nil)
	if err != nil {
		t.Fatal(err)
	}

	resp, err := pool.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	time.Sleep(readingTime)
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		t.Fatal(err)
	}
}
