package proxy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/agent/proxy/spool"
	"skein/manager/api/route"
)

// largestUpload is more than the sockets to a task take while it does not read.
const largestUpload = 16 << 20

// uploadRig has a route with buffer-uploads and one place at each task. Every test ends with a check that all room is free.
type uploadRig struct {
	*busyRig
	dir string
}

func newUploadRig(t *testing.T, options string) *uploadRig {
	r := &uploadRig{dir: filepath.Join(t.TempDir(), "uploads")}
	r.busyRig = &busyRig{rig: newRig(t), arrived: make(chan string, 100), release: make(chan struct{})}
	r.uploads.Spool = spool.New(spool.Config{Dir: r.dir, Memory: spool.MaxMemory, Disk: 2 * largestUpload, Files: 10})
	r.route("buffer-uploads=on "+options, nil)

	t.Cleanup(func() { r.awaitUsage(spool.Usage{}) })
	return r
}

func (r *uploadRig) awaitUsage(want spool.Usage) {
	r.t.Helper()
	r.await(fmt.Sprintf("uploads take %+v", want), func() bool { return r.uploads.Usage() == want })
}

// addReader starts a task that describes the body that it gets. For /slow it waits before it reads.
func (r *uploadRig) addReader() {
	task := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/slow" {
			r.arrived <- "header"
			select {
			case <-r.release:
			case <-r.t.Context().Done():
			}
		}

		hash := sha256.New()
		n, _ := io.Copy(hash, req.Body)
		r.arrived <- fmt.Sprint("read ", n)
		fmt.Fprintf(w, "length=%d sum=%x expect=%q trailer=%v", req.ContentLength, hash.Sum(nil), req.Header.Get("Expect"), req.Trailer)
	}))
	task.Config.Protocols = &http.Protocols{}
	task.Config.Protocols.SetHTTP1(true)
	task.Config.Protocols.SetUnencryptedHTTP2(true)
	task.Start()

	r.t.Cleanup(task.Close)
	r.endpoint("web", "reader", 1, task.Listener.Addr().(*net.TCPAddr).Port)
}

func (r *uploadRig) useHTTP2() {
	transport := r.client.Transport.(*http.Transport)
	transport.Protocols = &http.Protocols{}
	transport.Protocols.SetUnencryptedHTTP2(true)
}

// sendLargest returns when the task has the header, and does not read.
func (r *uploadRig) sendLargest() net.Conn {
	c := r.visit("POST /slow", fmt.Sprint("Content-Length: ", largestUpload))
	_, err := c.Write(make([]byte, largestUpload))
	r.must(err)
	r.want(<-r.arrived, "header")
	return c
}

func TestTaskReadsWhatTheClientSent(t *testing.T) {
	tests := []struct {
		name, options    string
		hasLength, http2 bool
	}{
		{name: "with a length", hasLength: true},
		{name: "chunked"},
		{name: "without a queue", options: "max-concurrency=0"},
		{name: "from HTTP/2", http2: true},
		{name: "to HTTP/2", options: "protocol=h2c"},
		{name: "from and to HTTP/2", options: "protocol=h2c", http2: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newUploadRig(t, test.options)
			r.addReader()
			if test.http2 {
				r.useHTTP2()
			}

			for _, size := range []int{0, 1, spool.SmallBody, spool.SmallBody + 1, 300_001} {
				sent := make([]byte, size)
				_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
				var body io.Reader = bytes.NewReader(sent)
				if !test.hasLength {
					body = io.MultiReader(body)
				}

				r.want(r.ask("http://shop.test/", body), fmt.Sprintf("200 length=%d sum=%x", size, sha256.Sum256(sent)))
			}
		})
	}
}

func TestSlowUploadTakesNoPlace(t *testing.T) {
	r := newUploadRig(t, "")
	r.addReader()

	slow := r.visit("POST /", "Content-Length: 2", "Expect: 100-continue")
	line, _ := bufio.NewReader(slow).ReadString('\n')
	r.want(line, "100 Continue")
	fmt.Fprint(slow, "a")
	r.awaitUsage(spool.Usage{Memory: 1})

	r.wantResponse(r.visit("GET /"), "200 OK")

	fmt.Fprint(slow, "b")
	r.wantResponse(slow, "length=2", `expect=""`)
}

func TestBufferedUploadKeepsItsTrailer(t *testing.T) {
	r := newUploadRig(t, "")
	r.addReader()

	c := r.visit("POST /", "Transfer-Encoding: chunked")
	fmt.Fprint(c, "1\r\na\r\n0\r\nChecksum: 7\r\nX-Real-Ip: 192.0.2.1\r\n\r\n")
	r.wantResponse(c, "trailer=map[Checksum:[7]]")
}

func TestGRPCIsNotBuffered(t *testing.T) {
	r := newUploadRig(t, "")
	r.addReader()
	r.useHTTP2()

	r.want(r.ask("http://shop.test/", io.MultiReader(strings.NewReader("call")), "Content-Type", "application/grpc"), "200 length=-1")
}

func TestRefusedUploads(t *testing.T) {
	const chunked = "Transfer-Encoding: chunked"
	largest := fmt.Sprint("Content-Length: ", largestUpload)
	tryLater := []string{"HTTP/1.1 503", "Retry-After: 5"}

	tests := []struct {
		name, options, header, body string
		prepare                     func(*uploadRig)
		want                        []string
		warnings                    int
	}{
		{name: "beyond max-body", options: "max-body=2", header: chunked, body: "3\r\nabc\r\n0\r\n\r\n", want: []string{"HTTP/1.1 413"}},
		{name: "can never fit", header: largest + "0", want: []string{"HTTP/1.1 413"}},
		{name: "stalls", options: "timeout=20ms", header: largest, body: strings.Repeat("a", 2*spool.SmallBody), want: []string{"HTTP/1.1 408"}},
		{name: "broken", header: chunked, body: "1\r\na\r\nzz\r\n", want: []string{"HTTP/1.1 400"}},
		{name: "no room", header: largest, want: tryLater, warnings: 1, prepare: func(r *uploadRig) {
			fmt.Fprint(r.visit("POST /", largest), strings.Repeat("a", 2*spool.SmallBody))
			r.awaitUsage(spool.Usage{Disk: 2 * spool.SmallBody, Files: 1})
		}},
		{name: "disk error", header: largest, body: strings.Repeat("a", spool.SmallBody+1), want: tryLater, warnings: 1, prepare: func(r *uploadRig) {
			r.must(os.WriteFile(r.dir, nil, 0o600))
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newUploadRig(t, test.options)
			r.addTask("a", 1)
			if test.prepare != nil {
				test.prepare(r)
			}

			for range 2 {
				c := r.visit("POST /", test.header)
				fmt.Fprint(c, test.body)
				r.wantResponse(c, test.want...)
			}

			report, _ := r.traffic("web").take()
			if len(r.arrived) > 0 || report.Revisions[1].Requests > 0 || report.Revisions[0].Errors > 0 {
				t.Errorf("%d requests reached the task, and the report is %+v", len(r.arrived), report)
			}

			defer r.lock()()
			if log := r.logged.String(); strings.Count(log, "cannot buffer") != test.warnings {
				t.Errorf("want %d warnings in %q", test.warnings, log)
			}
		})
	}
}

func TestBufferedUploadReachesAtMostOneTask(t *testing.T) {
	t.Run("a task that took no connection", func(t *testing.T) {
		r := newUploadRig(t, "")
		r.closedTask("web", "closed")
		response := r.post("http://shop.test/")
		r.await("the task has refused", func() bool { return r.backendOf("closed").failedAt.Load() != nil })

		r.task("web", "b", 1, nil)
		r.want(<-response, "200 b / order")
	})

	t.Run("tasks that break the connection", func(t *testing.T) {
		r := newUploadRig(t, "")
		for _, id := range []string{"a", "b"} {
			r.task("web", id, 1, func(http.ResponseWriter, *http.Request) {
				r.arrived <- id
				panic(http.ErrAbortHandler)
			})
		}

		r.want(<-r.post("http://shop.test/"), "502")
		if len(r.arrived) != 1 {
			t.Errorf("%d tasks got the request", len(r.arrived))
		}
	})
}

func TestAbandonedCallKeepsItsBody(t *testing.T) {
	r := newUploadRig(t, "")
	r.addReader()
	r.first = r.sendLargest()
	r.abandonFirst()

	r.release <- struct{}{}
	r.want(<-r.arrived, fmt.Sprint("read ", largestUpload))
}

func TestUnreadableBodyIsNoErrorOfTheTask(t *testing.T) {
	r := newUploadRig(t, "")
	c := r.visit("POST /", fmt.Sprint("Content-Length: ", 2*spool.SmallBody))
	fmt.Fprint(c, strings.Repeat("a", 2*spool.SmallBody))
	r.await("the request is held", func() bool { return r.traffic("web").held.Load() == 1 })

	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if file, _ := os.Readlink(descriptor); strings.HasPrefix(file, r.dir+"/") {
			r.must(os.Truncate(descriptor, spool.SmallBody))
		}
	}
	r.addReader()

	r.wantResponse(c, "HTTP/1.1 503")
	if counted := r.counted(); counted != (route.Counters{}) {
		t.Errorf("the revision has %+v", counted)
	}
}

func TestTaskThatReadsNoBodyKeepsNoPlace(t *testing.T) {
	r := newUploadRig(t, "")
	c := r.visit("POST /slow", fmt.Sprint("Content-Length: ", largestUpload))
	_, err := c.Write(make([]byte, largestUpload))
	r.must(err)

	// The timeout is short only now, since it also limits the client's pauses.
	r.route("buffer-uploads=on timeout=50ms", nil)
	r.addReader()
	r.want(<-r.arrived, "header")
	c.Close()

	r.awaitQueue(0, 0)
	r.awaitUsage(spool.Usage{})
}
