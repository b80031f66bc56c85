package gateway

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"

	"skein/agent/api/dockerapi"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

const (
	maxAnswerHeader = 64 << 10
	copyBuffer      = 16 << 10 // one TLS record; every log follower holds one
)

// The headers that pass between a client and another node. Others may hold credentials, or pose as ours.
var (
	requestHeaders = []string{"Accept", "Accept-Encoding", "Content-Type", "Content-Encoding", "User-Agent"}
	upgradeHeaders = []string{"Connection", "Upgrade", "Origin", "Sec-Websocket-Key", "Sec-Websocket-Version", "Sec-Websocket-Protocol", "Sec-Websocket-Accept"}
	answerHeaders  = []string{"Api-Version", "Content-Type", "Content-Encoding", "Docker-Experimental", "Ostype", "Server", "X-Docker-Container-Path-Stat",
		endpoint.ReasonHeader}
)

// relay sends the request over a connection of its own, and passes the answer on as it comes. httputil.ReverseProxy does not fit:
// Docker's streams need no upgrade, and a client may send input before the answer.
func (c *call) relay(conn Conn, peer string, header http.Header) error {
	if c.route.Kind == "exec" && c.route.Verb == "/json" && c.brokenExecs.has(c.route.Ref) {
		conn.Close()
		return errkind.DataLoss("%v: the connection to its node broke off: run it again", dockerapi.ErrOutputLost)
	}
	limit := &io.LimitedReader{R: conn, N: maxAnswerHeader}
	up := upstream{conn, bufio.NewReader(limit)}
	ctx, req := c.r.Context(), c.outgoing(header)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if req.Write(conn) != nil { // the node may have answered early
			_ = conn.CloseWrite()
		}
	}()
	defer func() {
		up.Close()
		<-sent
	}()
	defer context.AfterFunc(ctx, func() { up.Close() })()

	resp, err := http.ReadResponse(up.in, req)
	if err != nil {
		return errkind.Unavailable("%s did not answer: %v: the request may have been carried out", peer, err)
	}
	limit.N = math.MaxInt64
	switch code := resp.StatusCode; {
	case c.mayHijack() && hijacked(resp):
		<-sent
		return dockerapi.Splice(ctx, c.w, streamHead(resp), c.watchExec(up))
	case code < 200, code/100 == 3 && code != http.StatusNotModified: // a client would follow a redirect with its own rights
		return errkind.Unavailable("%s answered with the unexpected status %d", peer, code)
	}
	copyHeaders(c.w.Header(), resp.Header, answerHeaders)
	c.w.WriteHeader(resp.StatusCode)
	_ = http.NewResponseController(c.w).Flush() // clients of wait and logs go on when they have the header
	if _, err := io.CopyBuffer(flushWriter{c.w}, resp.Body, make([]byte, copyBuffer)); err != nil {
		panic(http.ErrAbortHandler) // the client must see that the answer is not whole
	}
	return nil
}

func (c *call) outgoing(header http.Header) *http.Request {
	req := &http.Request{Method: c.r.Method, Host: "skein", URL: &url.URL{RawQuery: c.r.URL.RawQuery}, Header: header, ContentLength: c.r.ContentLength}
	c.route.Apply(req)
	if req.ContentLength != 0 {
		req.Body = io.NopCloser(c.r.Body)
	}
	copyHeaders(header, c.r.Header, requestHeaders)
	if c.mayHijack() {
		copyHeaders(header, c.r.Header, upgradeHeaders)
	}
	if !c.route.OnContainer() {
		copyHeaders(header, c.r.Header, []string{"X-Registry-Auth"})
	}
	return req
}

func (c *call) mayHijack() bool {
	return c.route.Row == (*endpoint.Row)(endpoint.ForwardPort) ||
		c.route.Kind == "exec" && c.route.Verb == "/start" || c.route.Kind == "containers" && strings.HasPrefix(c.route.Verb, "/attach")
}

// hijacked reports whether raw bytes follow an answer's header, in both directions.
func hijacked(r *http.Response) bool {
	return r.StatusCode == http.StatusSwitchingProtocols || r.StatusCode == http.StatusOK && r.ContentLength < 0 && len(r.TransferEncoding) == 0
}

func streamHead(r *http.Response) string {
	header := http.Header{}
	copyHeaders(header, r.Header, answerHeaders)
	copyHeaders(header, r.Header, upgradeHeaders)
	var b strings.Builder
	_ = header.Write(&b)
	return fmt.Sprintf("HTTP/1.1 %s\r\n%s\r\n", r.Status, &b)
}

func copyHeaders(to, from http.Header, names []string) {
	for _, name := range names {
		if values := from[name]; values != nil {
			to[name] = values
		}
	}
}

// upstream is the connection to another node, of which some bytes were read ahead.
type upstream struct {
	Conn
	in *bufio.Reader
}

func (u upstream) Read(p []byte) (int, error) { return u.in.Read(p) }

// Close resets the connection: the node would take an orderly close for the end of the input, and go on.
func (u upstream) Close() error {
	if tcp, ok := u.NetConn().(interface{ SetLinger(seconds int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	return u.NetConn().Close()
}

type flushWriter struct{ w http.ResponseWriter }

func (f flushWriter) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(f.w).Flush()
}
