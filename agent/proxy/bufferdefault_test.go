package proxy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"skein/agent/proxy/spool"
	"skein/manager/api/route"
)

func TestWhatIsBufferedByDefault(t *testing.T) {
	tests := []struct {
		name, header string
		length       int64
		route        route.Route
		want         bool
	}{
		{name: "a form", length: 1, header: "Content-Type: multipart/form-data", want: true},
		{name: "100 MiB", length: 100 << 20, want: true},
		{name: "more", length: 100<<20 + 1},
		{name: "unknown length", length: -1},
		{name: "an upgrade", header: "Upgrade: websocket"},
		{name: "off", length: 1, route: route.Route{StreamUploads: true}},
		{name: "h2c", length: 1, route: route.Route{H2C: true}},
		{name: "Expect", length: 1, header: "Expect: 100-continue"},
		{name: "tus", length: 1, header: "Upload-Offset: 0"},
		{name: "the first request of tus", length: 1, header: "Tus-Resumable: 1.0.0"},
		{name: "IETF's resumable upload", length: 1, header: "Upload-Complete: ?1"},
		{name: "a range", length: 1, header: "Content-Range: bytes 0-0/9"},
		{name: "gRPC", length: 1, header: "Content-Type: application/grpc+proto"},
		{name: "gRPC-Web", length: 1, header: "Content-Type: application/grpc-web-text"},
		{name: "a stream of Connect", length: 1, header: "Content-Type: application/connect+json"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			request := &http.Request{ContentLength: test.length, Header: http.Header{}}
			name, value, _ := strings.Cut(test.header, ": ")
			request.Header.Set(name, value)

			if got := suitsBuffering(request, &test.route); got != test.want {
				t.Errorf("got %v", got)
			}
		})
	}
}

// newDefaultRig has a route without buffer-uploads. Its service has room for 128 MiB on the disk.
func newDefaultRig(t *testing.T, options string) *uploadRig {
	r := newUploadRig(t, "")
	var disk unix.Statfs_t
	r.must(unix.Statfs(os.TempDir(), &disk))
	if disk.Type == unix.TMPFS_MAGIC {
		t.Skip("nothing is buffered on a tmpfs")
	}

	r.uploads.byDefault = spool.New(spool.Config{Dir: r.dir, Memory: spool.MaxMemory, Disk: 256 << 20, Files: 100})
	r.route(options, nil)
	t.Cleanup(func() { r.awaitReserved(spool.Usage{}) })
	return r
}

func (r *uploadRig) awaitReserved(want spool.Usage) {
	r.t.Helper()
	r.await(fmt.Sprintf("uploads have reserved %+v", want), func() bool { return r.uploads.byDefault.Usage() == want })
}

// noise returns a body, and what addReader says of it.
func noise(size int) (body []byte, description string) {
	body = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body)
	return body, fmt.Sprintf("length=%d sum=%x", size, sha256.Sum256(body))
}

func TestSlowUploadsTakeNoPlaceByDefault(t *testing.T) {
	for _, size := range []int{2, firstBufferBytes - 1, firstBufferBytes, spool.SmallBody, spool.SmallBody + 1, 3 << 20} {
		t.Run(fmt.Sprint(size, " bytes"), func(t *testing.T) {
			r := newDefaultRig(t, "max-concurrency=4")
			r.addReader()
			body, description := noise(size)

			var uploads []net.Conn
			for range 4 {
				upload := r.visit("POST /", fmt.Sprint("Content-Length: ", size))
				_, err := upload.Write(body[:size/2])
				r.must(err)
				uploads = append(uploads, upload)
			}
			r.await("all uploads have begun", func() bool { return r.traffic("web").inFlight.Load() == 4 })

			r.wantResponse(r.visit("GET /"), "200 OK")

			for _, upload := range uploads {
				_, err := upload.Write(body[size/2:])
				r.must(err)
				r.wantResponse(upload, description)
			}
		})
	}
}

// Streamed, the photos that wait would fill the window of the connection, and those that have a place could not finish.
func TestFortyPhotosOfOneBrowser(t *testing.T) {
	r := newDefaultRig(t, "max-concurrency=4")
	r.addReader()
	r.useHTTP2()
	r.client.Transport.(*http.Transport).DisableKeepAlives = false
	defer r.client.CloseIdleConnections()
	r.want(r.ask("http://shop.test/", strings.NewReader("opens the connection")), "200 length=20")

	photo, description := noise(3 << 20)
	responses := make(chan string, 40)
	for range cap(responses) {
		go func() { responses <- r.ask("http://shop.test/slow", bytes.NewReader(photo)) }()
	}

	r.awaitQueue(36, 4)
	close(r.release)
	for range cap(responses) {
		r.want(<-responses, "200 "+description)
	}
}

func TestUploadThatIsNotStoredIsStreamed(t *testing.T) {
	const size = 1 << 20
	tests := []struct {
		name    string
		prepare func(*uploadRig)
	}{
		{name: "off", prepare: func(r *uploadRig) { r.route("buffer-uploads=off", nil) }},
		{name: "no file can be made", prepare: func(r *uploadRig) { r.must(os.WriteFile(r.dir, nil, 0o600)) }},
		{name: "no room", prepare: func(r *uploadRig) {
			r.visit("POST /", fmt.Sprint("Content-Length: ", 100<<20))
			r.visit("POST /", fmt.Sprint("Content-Length: ", 28<<20))
			r.awaitReserved(spool.Usage{Disk: 128 << 20, Files: 2})
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newDefaultRig(t, "")
			test.prepare(r)
			r.addReader()
			body, description := noise(size)

			upload := r.visit("POST /slow", fmt.Sprint("Content-Length: ", size))
			r.await("the task has the header", func() bool { return len(r.arrived) > 0 })
			close(r.release)

			_, err := upload.Write(body)
			r.must(err)
			r.wantResponse(upload, description)
		})
	}
}

func TestUploadOutlivesAFailureOfTheDisk(t *testing.T) {
	const size = 1 << 20
	tests := []struct {
		name   string
		before int // bytes that are sent before the failure
		http2  bool
	}{
		{name: "at the first byte"},
		{name: "halfway", before: size / 2},
		{name: "at the last byte", before: size - 1},
		{name: "halfway, from HTTP/2", before: size / 2, http2: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newDefaultRig(t, "")
			r.addReader()
			if test.http2 {
				r.useHTTP2()
			}
			body, description := noise(size)

			fromClient, client := io.Pipe()
			go func() {
				defer client.Close()
				_, _ = client.Write(body[:test.before])
				r.awaitReserved(spool.Usage{Disk: size, Files: 1})

				// The directory becomes a link to itself, so its free space cannot be measured. The spool, which may still be
				// reading the first bytes, makes a missing directory again.
				r.await("the directory is a link", func() bool { return os.Remove(r.dir) == nil && os.Symlink(r.dir, r.dir) == nil })
				_, _ = client.Write(body[test.before:])
			}()

			request, _ := http.NewRequest(http.MethodPost, "http://shop.test/", fromClient)
			request.ContentLength = size
			response, err := r.client.Do(request)
			r.must(err)
			defer response.Body.Close()

			text, _ := io.ReadAll(response.Body)
			r.want(string(text), description)
			defer r.lock()()
			r.want(r.logged.String(), "cannot buffer an upload")
		})
	}
}

func TestIdleHeadersLeaveTheRoomOfRoutesThatAskForIt(t *testing.T) {
	r := newDefaultRig(t, "")
	r.addReader()
	for range 50 {
		r.visit("POST /", fmt.Sprint("Content-Length: ", 2<<20))
	}
	r.awaitReserved(spool.Usage{Disk: 100 << 20, Files: 50})

	r.route("buffer-uploads=on", nil)
	body, description := noise(largestUpload)
	r.want(r.ask("http://shop.test/", bytes.NewReader(body)), "200 "+description)
}

func TestUploadsThatReachNoTaskByDefault(t *testing.T) {
	tests := []struct {
		name, options, want string
		length              int
	}{
		{name: "a tiny one stalls", options: "timeout=20ms", length: 9, want: "HTTP/1.1 408"},
		{name: "a large one stalls", options: "timeout=20ms", length: 1 << 20, want: "HTTP/1.1 408"},
		{name: "beyond max-body", options: "max-body=2", length: 1 << 20, want: "HTTP/1.1 413"},
		{name: "not on the allowlist", options: "allow=192.0.2.1", length: 1 << 20, want: "HTTP/1.1 403"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := newDefaultRig(t, test.options)
			r.addTask("a", 1)

			upload := r.visit("POST /", fmt.Sprint("Content-Length: ", test.length))
			fmt.Fprint(upload, "a")

			r.wantResponse(upload, test.want)
			if len(r.arrived) > 0 {
				t.Error("the task got the request")
			}
		})
	}
}
