package proxy

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/textproto"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// continueWait is how long a task has to ask for a body that the client holds back. Some servers never ask.
const continueWait = time.Second

// call is one request and the header of its answer, on a connection of HTTP/1.1. Its body is sent by a goroutine of its own, since the
// task may answer before it has read that.
type call struct {
	conn    *directConn
	req     *http.Request
	timeout time.Duration
	held    bool // the body is not being sent yet

	mu       sync.Mutex
	answered bool
	whole    bool // the task was sent all of the request
}

// ask returns the final response, and passes on those before it, such as 103 Early Hints.
func (c *call) ask() (*http.Response, error) {
	c.writeHeader()
	c.held = c.req.Body != nil
	if c.held && !strings.EqualFold(c.req.Header.Get("Expect"), "100-continue") {
		c.upload()
	} else if err := c.conn.w.Flush(); err != nil {
		return nil, err
	} else if !c.held {
		c.written(true)
	}
	for {
		if c.held && !c.speaksWithin(continueWait) {
			c.inform(http.StatusContinue, nil)
		}
		resp, err := http.ReadResponse(c.conn.r, c.req)
		switch {
		case err != nil:
			return nil, err
		case resp.StatusCode < http.StatusContinue, resp.StatusCode == http.StatusSwitchingProtocols && c.req.Header["Upgrade"] == nil:
			return nil, errNoAnswer
		case resp.StatusCode < http.StatusOK && resp.StatusCode != http.StatusSwitchingProtocols:
			c.inform(resp.StatusCode, resp.Header)
			continue
		}
		c.mu.Lock()
		c.answered = true
		_ = c.conn.SetReadDeadline(time.Time{}) // on a closed connection the read fails too
		c.mu.Unlock()
		if c.held && resp.StatusCode < http.StatusMultipleChoices {
			c.inform(http.StatusContinue, nil)
		}
		return resp, nil
	}
}

func (c *call) speaksWithin(d time.Duration) bool {
	_ = c.conn.SetReadDeadline(time.Now().Add(d))
	_, err := c.conn.r.Peek(1)
	_ = c.conn.SetReadDeadline(time.Now().Add(clientIdle)) // for the rest of that header
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// inform passes a 1xx on to the client.
func (c *call) inform(status int, h http.Header) {
	if trace := httptrace.ContextClientTrace(c.req.Context()); trace != nil && trace.Got1xxResponse != nil {
		_ = trace.Got1xxResponse(status, textproto.MIMEHeader(h)) // httputil's never fails
	}
	if c.held && status == http.StatusContinue {
		_ = c.conn.SetReadDeadline(time.Time{})
		c.upload()
	}
}

// framing are the fields that writeHeader makes itself: a task must find the end of the request where the proxy has found it.
var framing = map[string]bool{"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Trailer": true}

func (c *call) chunked() bool {
	return c.req.Body != nil && (c.req.ContentLength < 0 || len(c.req.Trailer) > 0)
}

// writeHeader does not flush.
func (c *call) writeHeader() {
	r, w := c.req, c.conn.w
	target := strings.TrimPrefix(r.URL.RequestURI(), "http://"+r.Host)
	fmt.Fprintf(w, "%s %s HTTP/1.1\r\nHost: %s\r\n", r.Method, target, r.Host)
	if r.Header.Get("User-Agent") == "" { // httputil's way to say that there is none
		delete(r.Header, "User-Agent")
	}
	_ = r.Header.WriteSubset(w, framing) // Flush has the error
	switch {
	case c.chunked():
		fmt.Fprint(w, "Transfer-Encoding: chunked\r\n")
		if len(r.Trailer) > 0 {
			fmt.Fprintf(w, "Trailer: %s\r\n", strings.Join(slices.Sorted(maps.Keys(r.Trailer)), ", "))
		}
	case r.Body != nil || r.Header["Content-Length"] != nil || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch:
		fmt.Fprintf(w, "Content-Length: %d\r\n", r.ContentLength)
	}
	_, _ = w.WriteString("\r\n")
}

// upload sends the body in the background, and closes it at the end.
func (c *call) upload() {
	c.held = false
	body := c.req.Body.(*requestBody)
	body.touch()
	go func() {
		defer body.Close()
		c.written(c.writeBody(body))
	}()
}

// writeBody reports whether the task was sent all. If it takes no more, its answer is still to be read.
func (c *call) writeBody(body io.Reader) bool {
	w, chunked := c.conn.w, c.chunked()
	var to io.Writer = w
	if chunked {
		to = httputil.NewChunkedWriter(w)
	}
	buffer := buffers.Get()
	defer buffers.Put(buffer)
	for n, err := c.readFirst(body, buffer); ; n, err = body.Read(buffer) {
		if err != nil && err != io.EOF {
			c.conn.Close() // the task must not take what it has for the whole
			return false
		}
		_, _ = to.Write(buffer[:n]) // Flush has the error
		if err == io.EOF && chunked {
			_, _ = w.WriteString("0\r\n")
			_ = c.req.Trailer.WriteSubset(w, framing)
			_, _ = w.WriteString("\r\n")
		}
		if failed := w.Flush(); failed != nil || err == io.EOF {
			return failed == nil
		}
	}
}

// readFirst lets the header wait a moment for the body, so that a small request is one write. A client may wait for an answer to the header.
func (c *call) readFirst(body io.Reader, buffer []byte) (int, error) {
	if upload, ok := body.(*requestBody); ok && upload.stored {
		return body.Read(buffer) // All of it is here, and a timer is costly.
	}

	flushed := make(chan struct{})
	alone := time.AfterFunc(flushAfter, func() {
		defer close(flushed)
		_ = c.conn.w.Flush() // the next one has the error too
	})
	n, err := body.Read(buffer)
	if !alone.Stop() {
		<-flushed
	}
	return n, err
}

// written begins the time that the task has for its answer.
func (c *call) written(whole bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.whole = whole
	if c.timeout > 0 && !c.answered {
		_ = c.conn.SetReadDeadline(time.Now().Add(c.timeout))
	}
}

func (c *call) sent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.whole
}
