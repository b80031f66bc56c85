package proxy

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"skein/manager/api/checkup"
)

const (
	chunkedOK  = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n"
	pageHeader = chunkedOK + "Content-Type: text/html; charset=utf-8\r\n\r\n"
	oneChunk   = "4\r\npart\r\n"
	lastChunk  = "0\r\n\r\n"
)

// bodyRig has one request that has reached its task. The test writes the task's response itself.
type bodyRig struct {
	*busyRig
	toProxy net.Conn
}

func newBodyRig(t *testing.T, options string, mayBlock time.Duration, method string, fields ...string) *bodyRig {
	r := &bodyRig{busyRig: &busyRig{rig: newRig(t)}}
	r.maxBlocked = mayBlock
	r.route(options, nil)

	taken := make(chan net.Conn, 1)
	r.task("web", "a", 1, func(w http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		c, _, _ := http.NewResponseController(w).Hijack()
		taken <- c
	})

	if method == http.MethodPost {
		r.first = r.visit("POST /", append(fields, "Transfer-Encoding: chunked")...)
		fmt.Fprint(r.first, oneChunk, lastChunk)
	} else {
		r.first = r.visit(method+" /", fields...)
	}

	r.toProxy = <-taken
	t.Cleanup(func() { r.toProxy.Close() })
	r.must(r.toProxy.SetDeadline(time.Now().Add(patience)))
	return r
}

// begin returns when the visitor has the header.
func (r *bodyRig) begin(header string) *http.Response {
	fmt.Fprint(r.toProxy, header, oneChunk)

	response, err := http.ReadResponse(bufio.NewReader(r.first), nil)
	r.must(err)
	return response
}

var largeChunk = []byte("100000\r\n" + strings.Repeat("x", 1<<20) + "\r\n")

// overflow sends more than the kernel buffers, so it returns only if the proxy goes on reading.
func (r *bodyRig) overflow() {
	r.must(r.toProxy.(*net.TCPConn).SetWriteBuffer(64 << 10))
	for range 40 {
		_, err := r.toProxy.Write(largeChunk)
		r.must(err)
	}
}

func (r *bodyRig) awaitEnd() {
	r.t.Helper()
	r.await("the handler has returned", func() bool { return r.open.Load() == 0 })

	r.wantOpen(0, 0)
	if open := r.backendOf("a").open.Load(); open != 0 {
		r.t.Errorf("the task still has %d open requests", open)
	}
}

func (r *bodyRig) wantOpen(places int, bodies int64) {
	r.t.Helper()
	traffic := r.traffic("web")
	if _, occupied := traffic.queue.Len(); occupied != places || traffic.openBodies.Load() != bodies {
		r.t.Errorf("%d places and %d other bodies are open, want %d and %d", occupied, traffic.openBodies.Load(), places, bodies)
	}
}

func TestWhatABodyHolds(t *testing.T) {
	const sized = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 9999\r\n\r\n"
	chunked := func(mediaType string) string { return chunkedOK + "Content-Type: " + mediaType + "\r\n\r\n" }
	tests := []struct {
		name, options, method, header string
		places                        int
		bodies                        int64
	}{
		{name: "streamed HTML", header: pageHeader, places: 1},
		{name: "streamed HTML that the proxy compresses", options: "compress=on", header: pageHeader, places: 1},
		{name: "React's components", header: chunked("text/x-component"), places: 1},
		{name: "HTML with a length", header: sized},
		{name: "HTML whose length the proxy drops", options: "compress=on", header: sized},
		{name: "HTML for a POST", method: "POST", header: pageHeader, bodies: 1},
		{name: "a download", header: chunked("text/csv"), bodies: 1},
		{name: "a download without a limit", options: "max-concurrency=0", header: chunked("text/csv")},
		{name: "endless events", header: chunked("text/event-stream")},
		{name: "tokens for a POST", method: "POST", header: chunked("text/event-stream"), bodies: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBodyRig(t, test.options, time.Hour, cmp.Or(test.method, "GET"), "Accept-Encoding: gzip")
			r.begin(test.header)

			r.wantOpen(test.places, test.bodies)
			if completed := int(r.counted().Completed); test.places > 0 && completed > 0 {
				t.Error("the page counts as completed at its header")
			}

			r.toProxy.Close()
			r.awaitEnd()
		})
	}
}

func TestPageKeepsItsPlaceWithoutItsVisitor(t *testing.T) {
	leaveBeforeHeader := func(r *bodyRig) {
		r.abandonFirst()
		fmt.Fprint(r.toProxy, pageHeader)
	}
	leaveAfterHeader := func(r *bodyRig) {
		r.begin(pageHeader)
		r.first.Close()
	}
	finish := func(r *bodyRig) { fmt.Fprint(r.toProxy, lastChunk) }
	drain := func(r *bodyRig) { r.state("a", stateDraining) }

	tests := []struct {
		name       string
		leave, end func(*bodyRig)
	}{
		{"before the header, until the task ends it", leaveBeforeHeader, finish},
		{"after the header, until the task ends it", leaveAfterHeader, finish},
		{"before the header, until a drain", leaveBeforeHeader, drain},
		{"after the header, until a drain", leaveAfterHeader, drain},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newBodyRig(t, "", time.Hour, "GET")
			test.leave(r)
			r.overflow()
			r.wantOpen(1, 0)

			test.end(r)
			r.awaitEnd()
			if counted := r.counted(); counted.Completed != 1 || counted.Errors != 0 {
				t.Errorf("%d are completed and %d have failed, want 1 and 0", counted.Completed, counted.Errors)
			}
		})
	}
}

func TestPageThatLosesItsPlaceArrivesWhole(t *testing.T) {
	r := newBodyRig(t, "", maxBlocked, "GET")
	response := r.begin(pageHeader)

	var isEnough atomic.Bool
	sent := make(chan int64, 1)
	go func() {
		bytes := int64(len("part"))
		for ; !isEnough.Load() && t.Context().Err() == nil; bytes += 1 << 20 {
			_, _ = r.toProxy.Write(largeChunk)
		}
		fmt.Fprint(r.toProxy, lastChunk)
		sent <- bytes
	}()

	r.awaitQueue(0, 0)
	isEnough.Store(true)

	received, err := io.Copy(io.Discard, response.Body)
	if want := <-sent; received != want || err != nil {
		t.Errorf("the visitor got %d of %d bytes: %v", received, want, err)
	}
	r.awaitEnd()
}

func TestTimeoutFreesThePlaceOfAPageAndCutsNothing(t *testing.T) {
	r := newBusyRig(t, "timeout=0s") // The place ends after r.longestPlace, however late the header is.
	r.release <- struct{}{}

	visitor := r.visit("GET /page")
	response, err := http.ReadResponse(bufio.NewReader(visitor), nil)
	r.must(err)
	r.awaitQueue(0, 0)

	r.release <- struct{}{}
	page, err := io.ReadAll(response.Body)
	r.must(err)
	r.want(string(page), "task a")
}

func TestWhichBrokenBodyIsAnError(t *testing.T) {
	withStatus := func(status string) string { return strings.Replace(pageHeader, "200", status, 1) }
	const events = chunkedOK + "Content-Type: text/event-stream\r\n\r\n"
	tests := []struct {
		name, method, header, agent string
		before                      func(*bodyRig)
		want                        uint64
	}{
		{name: "a page", header: pageHeader, want: 1},
		{name: "less than its length", header: "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n", want: 1},
		{name: "a 500 counts once", header: withStatus("500"), want: 1},
		{name: "the response to a whole upload", method: "POST", header: pageHeader, want: 1},
		{name: "a whole page", header: pageHeader, before: func(r *bodyRig) { fmt.Fprint(r.toProxy, lastChunk) }},
		{name: "a body that ends with its connection", header: "HTTP/1.0 200 OK\r\n\r\n"},
		{name: "events", header: events},
		{name: "events for a POST", method: "POST", header: events},
		{name: "a refused upload", method: "POST", header: withStatus("413")},
		{name: "a test request", header: pageHeader, agent: checkup.ProbeAgent},
		{name: "a task that Skein stops", header: pageHeader, before: func(r *bodyRig) { r.state("a", stateDraining) }},
		{name: "a visitor who leaves", header: chunkedOK + "\r\n", before: func(r *bodyRig) {
			r.first.Close()
			r.awaitEnd()
		}},
	}
	for _, test := range tests {
		for _, limit := range []string{"max-concurrency=0", "max-concurrency=1"} {
			t.Run(test.name+", "+limit, func(t *testing.T) {
				r := newBodyRig(t, limit, time.Hour, cmp.Or(test.method, "GET"), "User-Agent: "+test.agent)
				r.begin(test.header)
				if test.before != nil {
					test.before(r)
				}

				r.toProxy.Close()
				r.awaitEnd()

				report, _ := r.traffic("web").take()
				if got := report.Revisions[1].Errors; got != test.want || len(report.Failures) != int(test.want) {
					t.Errorf("%d errors with the examples %v, want %d", got, report.Failures, test.want)
				}
			})
		}
	}
}
