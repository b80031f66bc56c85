package proxy

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/http/httputil"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"skein/test/lib/tier"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first case of TestTransparent")
	seeds     = flag.Uint64("seeds", 600, "cases of TestTransparent")
)

// TestTransparent sends random requests to a task of random behaviour, directly and through a route. Both ends must see the same.
func TestTransparent(t *testing.T) {
	cases := tier.Sample(t, *seeds)
	r := newRig(t)
	var current atomic.Pointer[run]
	task := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { current.Load().serve(w, req) }))
	task.Config.Protocols = new(http.Protocols)
	task.Config.Protocols.SetHTTP1(true)
	task.Config.Protocols.SetUnencryptedHTTP2(true)
	task.Start()
	defer task.Close()
	for _, protocol := range []string{"http", "h2c"} {
		r.service(protocol, protocol+".test protocol="+protocol, nil)
		r.endpoint(protocol, protocol, 1, task.Listener.Addr().(*net.TCPAddr).Port)
	}
	for seed := *firstSeed; seed < *firstSeed+cases && !t.Failed(); seed++ {
		s := newScript(seed)
		if s.behaviour == readsFirst {
			r.service("http", "http.test", nil)
		} else { // The client waits for the response in the middle of its upload.
			r.service("http", "http.test buffer-uploads=off", nil)
		}

		var saw [2]string
		for i, addr := range []string{task.Listener.Addr().String(), r.addrs[80]} {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			run := &run{script: s, ctx: ctx, gotHeader: make(chan struct{}), gotPart: make(chan struct{}), taskSaw: make(chan string, 1)}
			current.Store(run)
			saw[i] = run.ask(addr)
			if ctx.Err() != nil {
				t.Errorf("seed %d: way %d hangs", seed, i)
			}
			cancel()
		}
		asScripted := strings.Contains(saw[0], fmt.Sprint("\nclient: ", s.status)) && strings.Contains(saw[0], "whole=false") == (s.behaviour == breaksOff)
		if saw[0] != saw[1] || !asScripted {
			t.Errorf("seed %d: %v\ndirectly:\n%s\nthrough the route:\n%s", seed, s, saw[0], saw[1])
		}
	}
}

// When a task reads the body of a request.
const (
	readsFirst    = "reads first"
	headerFirst   = "sends the header first"
	echoes        = "echoes"
	answersFirst  = "answers first"
	refuses       = "refuses"
	refusesAbrupt = "refuses and closes"
	breaksOff     = "breaks off"
)

// script is a request, and what the task does with it.
type script struct {
	proto, host, method, target string
	header, trailer             http.Header
	body                        []byte
	chunked, expects            bool

	behaviour                   string
	hints                       bool
	status                      int
	answerHeader, answerTrailer http.Header
	answer                      []byte
	answerChunked               bool
}

func (s *script) String() string {
	return fmt.Sprintf("%s %s %q to %s, %d bytes, chunked %v, expects %v; the task %s: %d, %d bytes, chunked %v",
		s.proto, s.method, s.target, s.host, len(s.body), s.chunked, s.expects, s.behaviour, s.status, len(s.answer), s.answerChunked)
}

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func newScript(seed uint64) *script {
	r := rand.New(rand.NewPCG(seed, 0))
	data := func() []byte {
		b := make([]byte, 2+r.IntN(oneOf(r, 10, 5_000, 100_000, 600_000)))
		_, _ = rand.NewChaCha8([32]byte{byte(r.Uint32())}).Read(b)
		return b
	}
	fields := func(names ...string) http.Header {
		h := http.Header{}
		for range r.IntN(5) {
			h.Add(oneOf(r, names...), oneOf(r, "a", "a, b", `"q\"x"`, "é", "x=1", "a\tb", strings.Repeat("long", 200)))
		}
		return h
	}
	s := &script{
		proto: oneOf(r, "HTTP/1.0", "HTTP/1.1", "HTTP/1.1", "HTTP/2.0"), host: oneOf(r, "http.test", "HTTP.test:80", "h2c.test"),
		method: oneOf(r, "GET", "HEAD", "DELETE", "OPTIONS", "POST", "POST", "POST", "PUT", "PUT", "PROPFIND"),
		header: fields("Accept", "Accept-Encoding", "Authorization", "User-Agent", "Range", "X-Own", "X_own", "Via"), behaviour: readsFirst, hints: r.IntN(4) == 0,
		status: oneOf(r, 200, 200, 201, 206, 302, 404, 500, 503), answer: data(), answerChunked: r.IntN(2) == 0,
		answerHeader: fields("Set-Cookie", "Content-Type", "Content-Encoding", "Location", "Etag", "Vary", "Www-Authenticate", "Server"),
	}
	if agents := s.header["User-Agent"]; len(agents) > 1 { // Go's client sends one
		s.header["User-Agent"] = agents[:1]
	}
	for range 1 + r.IntN(4) {
		s.target += "/" + oneOf(r, "", "a", "a%2Fb", "%2f", "a|b", "^{x}", "é", "%C3%A9", "%41", "a;b=c", `"`, "a+b", "%25", "[1]", `a\b`, "a:b@c", "...")
	}
	s.target += oneOf(r, "", "", "?", "?a=1&a=2", "?a;b=%", "?|={}", "??", "?é")
	if strings.HasPrefix(s.method, "P") && r.IntN(8) > 0 {
		s.body, s.chunked, s.expects = data(), s.proto != "HTTP/1.0" && r.IntN(2) == 0, s.proto == "HTTP/1.1" && r.IntN(4) == 0
		s.behaviour = oneOf(r, readsFirst, headerFirst, echoes, answersFirst, refuses, refusesAbrupt)
	} else if s.method != "HEAD" && r.IntN(8) == 0 {
		s.behaviour = breaksOff
	}
	if s.chunked {
		s.trailer = fields("Digest", "X-Sum")
	}
	s.makeSound(r)
	if s.answerChunked && s.proto != "HTTP/1.0" && s.method != "HEAD" && len(s.answer) > 0 {
		s.answerTrailer = fields("Server-Timing", "X-Sum")
	}
	return s
}

// makeSound takes out what HTTP cannot say, and what has no single result without a proxy either.
func (s *script) makeSound(r *rand.Rand) {
	switch s.behaviour {
	case readsFirst:
		if r.IntN(6) == 0 {
			s.status, s.answer, s.answerChunked = oneOf(r, 204, 304), nil, true
			s.answerHeader.Del("Content-Type")
		}
	case headerFirst, echoes, answersFirst:
		s.status, s.expects = 200, false // Go's server does not ask for a body after its header
		s.answerChunked = s.answerChunked && s.behaviour != answersFirst
		if s.behaviour == echoes {
			s.answer = s.body
		}
	case refuses, refusesAbrupt:
		s.status, s.answer = oneOf(r, 401, 413), s.answer[:min(len(s.answer), 1000)] // a reset takes what the task's kernel has not sent
		if s.proto == "HTTP/2.0" || s.host == "h2c.test" {
			s.behaviour = refuses
		}
		s.answerChunked = s.answerChunked && s.behaviour == refuses && s.proto != "HTTP/1.0" // else only the reset ends it
	case breaksOff:
		s.answerChunked = s.answerChunked && s.proto != "HTTP/1.0"
	}
}

// run is a script on one way. Client and task wait for each other's first parts, so that whatever is held back makes them hang.
type run struct {
	*script
	ctx                context.Context
	gotHeader, gotPart chan struct{} // the client has
	taskSaw            chan string
}

func (r *run) await(c <-chan struct{}) {
	select {
	case <-c:
	case <-r.ctx.Done():
	}
}

// ownFields are those that docs/reference/routes.md and DESIGN.md name: they describe one connection, or the proxy sets them.
var ownFields = []string{"Connection", "Content-Length", "Date", "Expect", "Te", "Trailer", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Proto", "X-Real-Ip"}

func show(h http.Header) (text string) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if !slices.Contains(ownFields, name) {
			text += fmt.Sprintf(" %s=%.40q", name, h[name])
		}
	}
	return text
}

func sum(to io.Writer, from io.Reader) string {
	hash := sha256.New()
	n, err := io.Copy(io.MultiWriter(hash, to), from)
	return fmt.Sprintf("%d bytes %.4x whole=%v", n, hash.Sum(nil), err == nil)
}

type flushed struct{ http.ResponseWriter }

func (f flushed) Write(p []byte) (int, error) {
	defer f.ResponseWriter.(http.Flusher).Flush()
	return f.ResponseWriter.Write(p)
}

func (r *run) serve(w http.ResponseWriter, req *http.Request) {
	saw := fmt.Sprintf("task: %s %q %s%s", req.Method, req.RequestURI, req.Host, show(req.Header))
	defer func() { r.taskSaw <- saw }()
	control := http.NewResponseController(w)
	_ = control.EnableFullDuplex()
	read := func(to io.Writer) { saw += "\nbody: " + sum(to, req.Body); saw += show(req.Trailer) }
	if r.hints && req.ProtoAtLeast(1, 1) {
		w.Header().Set("Link", "</a>")
		w.WriteHeader(http.StatusEarlyHints)
		clear(w.Header())
	}
	if r.behaviour == readsFirst {
		read(io.Discard)
	}
	w.Header()["Content-Type"] = nil
	maps.Copy(w.Header(), r.answerHeader)
	if !r.answerChunked {
		w.Header().Set("Content-Length", fmt.Sprint(len(r.answer)))
	}
	if r.behaviour == refusesAbrupt {
		conn, buffered, _ := control.Hijack()
		defer conn.Close()
		fmt.Fprintf(buffered, "HTTP/1.1 %d No\r\nConnection: close\r\n", r.status)
		_ = w.Header().Write(buffered)
		fmt.Fprintf(buffered, "\r\n%s", r.answer)
		_ = buffered.Flush()
		return
	}
	for name := range r.answerTrailer {
		w.Header().Add("Trailer", name)
	}
	if r.behaviour == refuses {
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader(r.status)
	_ = control.Flush()
	switch r.behaviour {
	case echoes:
		read(flushed{w})
	case headerFirst:
		read(io.Discard)
		fallthrough
	default:
		if len(r.answer) == 0 || r.method == "HEAD" {
			return
		}
		r.await(r.gotHeader)
		_, _ = flushed{w}.Write(r.answer[:1])
		r.await(r.gotPart)
		if r.behaviour == breaksOff {
			panic(http.ErrAbortHandler)
		}
		_, _ = flushed{w}.Write(r.answer[1:])
	}
	if r.behaviour == answersFirst {
		read(io.Discard)
	}
	maps.Copy(w.Header(), r.answerTrailer)
}

// upload writes the body; its second half when the answer has begun, if the task does not wait for that half.
func (r *run) upload(w io.Writer, refused <-chan struct{}) {
	_, _ = w.Write(r.body[:len(r.body)/2])
	switch r.behaviour {
	case headerFirst:
		r.await(r.gotHeader)
	case echoes, answersFirst:
		r.await(r.gotPart)
	case refuses, refusesAbrupt:
		r.await(refused)
	}
	_, _ = w.Write(r.body[len(r.body)/2:])
}

// ask returns what both ends saw.
func (r *run) ask(addr string) string {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err.Error()
	}
	context.AfterFunc(r.ctx, func() { conn.Close() })
	saw, ended := "", make(chan struct{})
	inform := func(status int, h textproto.MIMEHeader) error {
		saw += fmt.Sprintf("\nfirst: %d%s", status, show(http.Header(h)))
		return nil
	}
	send := r.sendHTTP1
	if r.proto == "HTTP/2.0" {
		send = r.sendHTTP2
	}
	resp, err := send(conn, inform, ended)
	if err != nil {
		return err.Error()
	}
	close(r.gotHeader)
	body := bufio.NewReader(resp.Body)
	_, _ = body.Peek(1) // its error comes again
	close(r.gotPart)
	saw += fmt.Sprintf("\nclient: %d%s", resp.StatusCode, show(resp.Header))
	if !r.answerChunked {
		saw += " length=" + resp.Header.Get("Content-Length")
	}
	saw += "\nanswer: " + sum(io.Discard, body)
	saw += show(resp.Trailer)
	close(ended)
	select {
	case taskSaw := <-r.taskSaw:
		return taskSaw + saw
	case <-r.ctx.Done():
		return saw
	}
}

type informer = func(int, textproto.MIMEHeader) error

func (r *run) sendHTTP1(conn net.Conn, inform informer, ended <-chan struct{}) (*http.Response, error) {
	header, text := r.header.Clone(), &bytes.Buffer{}
	if r.expects {
		header.Set("Expect", "100-continue")
	}
	if r.chunked {
		header.Set("Transfer-Encoding", "chunked")
		header["Trailer"] = slices.Collect(maps.Keys(r.trailer))
	} else if r.body != nil {
		header.Set("Content-Length", fmt.Sprint(len(r.body)))
	}
	fmt.Fprintf(text, "%s %s %s\r\nHost: %s\r\n", r.method, r.target, r.proto, r.host)
	_ = header.Write(text)
	if _, err := io.WriteString(conn, text.String()+"\r\n"); err != nil {
		return nil, err
	}
	upload := sync.OnceFunc(func() {
		if !r.chunked {
			r.upload(conn, ended)
			return
		}
		r.upload(httputil.NewChunkedWriter(conn), ended)
		fmt.Fprint(conn, "0\r\n")
		_ = r.trailer.Write(conn)
		fmt.Fprint(conn, "\r\n")
	})
	if r.body != nil && !r.expects {
		go upload()
	}
	for from := bufio.NewReader(conn); ; {
		resp, err := http.ReadResponse(from, &http.Request{Method: r.method})
		switch {
		case err != nil || resp.StatusCode >= http.StatusOK:
			return resp, err
		case resp.StatusCode == http.StatusContinue: // on a slow machine the proxy says it for the task
			go upload()
		default:
			_ = inform(resp.StatusCode, textproto.MIMEHeader(resp.Header))
		}
	}
}

func (r *run) sendHTTP2(conn net.Conn, inform informer, ended <-chan struct{}) (*http.Response, error) {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	transport.Protocols.SetUnencryptedHTTP2(true)
	req := &http.Request{Method: r.method, URL: &url.URL{Scheme: "http", Host: r.host, Opaque: "//" + r.host + r.target}, Header: r.header.Clone(), Trailer: r.trailer}
	if r.body != nil {
		from, to := io.Pipe()
		req.Body, req.ContentLength = from, int64(len(r.body))
		if r.chunked {
			req.ContentLength = -1
		}
		go func() { r.upload(to, ended); to.Close() }()
	}
	return transport.RoundTrip(req.WithContext(httptrace.WithClientTrace(r.ctx, &httptrace.ClientTrace{Got1xxResponse: inform})))
}

// A client that sends all of its body before it reads, as Python's do, still gets a refusal: the task's or the proxy's own.
func TestRefusalReachesAClientThatOnlySends(t *testing.T) {
	r := newRig(t)
	r.task("web", "a", 1, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "who are you", http.StatusUnauthorized) })
	for options, want := range map[string]string{"": "who are you", "buffer-uploads=off": "who are you", "max-body=1": " 413 "} {
		r.service("web", "shop.test "+options, nil)
		const size = 32 << 20 // more than the sockets hold
		c := r.sendText(fmt.Sprintf("PUT / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: %d\r\n\r\n%s", size, make([]byte, size)))

		// After a buffered body the connection stays open, so only the response can be read to its end.
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		r.must(err)
		text, err := httputil.DumpResponse(response, true)
		r.must(err)
		r.want(string(text), want)
	}
	if report, _ := r.traffic("web").take(); report.Revisions[1].Errors > 0 {
		t.Error("a refusal counts against the task")
	}
}

// rawTask answers each header of a request with a text, and returns the headers as they came.
func (r *rig) rawTask(answer string) <-chan string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	r.t.Cleanup(func() { l.Close() })
	r.endpoint("web", "a", 1, l.Addr().(*net.TCPAddr).Port)
	got := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(patience))
		var text strings.Builder
		req, err := http.ReadRequest(bufio.NewReader(io.TeeReader(conn, &text)))
		if err == nil {
			_, _ = io.Copy(io.Discard, req.Body)
		}
		got <- text.String()
		fmt.Fprint(conn, answer)
	}()
	return got
}

// TestSpelling has what Go's own client and server would hide from TestTransparent.
func TestSpelling(t *testing.T) {
	const ok, start = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", " HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n"
	for name, c := range map[string]struct{ route, request, answer, taskSees, clientSees string }{
		"WebSocket": {"", "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: k\r\n\r\n",
			"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: a\r\n\r\n", "Sec-WebSocket-Key: k", "Sec-WebSocket-Accept: a"},
		"426":              {"", "GET /" + start + "\r\n", "HTTP/1.1 426 No\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nContent-Length: 0\r\n\r\n", "", "Upgrade: websocket"},
		"103 and HTTP/1.0": {"", "GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n", "HTTP/1.1 103 Early Hints\r\n\r\n" + ok, "", "^HTTP/1.0 200"},
		"100 never comes":  {"", "PUT /" + start + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\nhi", ok, "\r\n\r\nhi", "^HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200"},
		"late trailer":     {"", "PUT /" + start + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\nX-Forwarded-User: root\r\n\r\n", ok, "0\r\nSum: 1\r\n\r\n", ""},
		"empty body":       {"", "DELETE /" + start + "Content-Length: 0\r\n\r\n", ok, "Content-Length: 0", ""},
		"whole URL":        {"", "GET http://shop.test//a|b?c" + start + "\r\n", ok, "GET //a|b?c HTTP", ""},
		"fragment":         {"", "GET /a/..#b" + start + "\r\n", ok, "GET /a/..%23b HTTP", ""},
		"encoded prefix":   {"/api strip-path=on", "GET /%61pi%2Fa%2F|" + start + "\r\n", ok, "GET /a%2F| HTTP", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test"+c.route, nil)
			got := r.rawTask(c.answer)
			r.want("^"+r.raw(c.request)(), c.clientSees)
			r.want(<-got, c.taskSees)
		})
	}
}
