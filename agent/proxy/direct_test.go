package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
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
