package daemon

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/spf13/cobra"
)

// Read is a GET request whose response ends by itself.
type Read struct {
	Path   string
	Header http.Header
}

// Reads returns a Read for each path.
func Reads(paths ...string) (reads []Read) {
	for _, path := range paths {
		reads = append(reads, Read{Path: path})
	}
	return reads
}

// ReadAhead fetches in one round trip what the caller is about to get one by one. Each response serves the next GET of its path, and no
// later one. Those that are left are dropped at the next write or ReadAhead.
//
// It reports no error, because a GET that finds no response asks by itself. It does nothing for a daemon that is dialled directly.
func (c Client) ReadAhead(cmd *cobra.Command, reads ...Read) {
	docker, err := c.Docker(cmd)
	if err != nil || c.connector() == nil || len(reads) == 0 {
		return
	}

	var requests []*http.Request
	for _, read := range reads {
		req, err := newRequest(cmd.Context(), docker, http.MethodGet, read.Path, read.Header, nil)
		if err != nil {
			return
		}
		requests = append(requests, req)
	}

	byPath := map[string]*earlyResponse{}
	for i, resp := range c.connector().readAll(cmd.Context(), requests) {
		byPath[reads[i].Path] = resp
	}
	c.connector().ahead.replace(byPath)
}

// HasReadAhead reports whether the next GET of a path needs no round trip.
func (c Client) HasReadAhead(path string) bool {
	return c.connector() != nil && c.connector().ahead.peek(path) != nil
}

// Peek is Get, but leaves a successful response for the next GET of the path, as ReadAhead does.
func (c Client) Peek(cmd *cobra.Command, path string, into any) error {
	c.ReadAhead(cmd, Read{Path: path})
	if connector := c.connector(); connector != nil {
		if resp := connector.ahead.peek(path); resp != nil && resp.StatusCode == http.StatusOK {
			return json.Unmarshal(resp.content, into)
		}
	}
	return c.Get(cmd, path, into)
}

// earlyResponse is a response that has been read to its end.
type earlyResponse struct {
	*http.Response
	content []byte
}

type earlyResponses struct {
	mu     sync.Mutex
	byPath map[string]*earlyResponse
}

func (e *earlyResponses) replace(byPath map[string]*earlyResponse) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byPath = byPath
}

func (e *earlyResponses) peek(path string) *earlyResponse {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.byPath[path]
}

func (e *earlyResponses) take(path string) *earlyResponse {
	e.mu.Lock()
	defer e.mu.Unlock()
	resp := e.byPath[path]
	delete(e.byPath, path)
	return resp
}

// dropAtWrite sees every request before it is sent, so that no read returns the state from before the command's own write.
func (e *earlyResponses) dropAtWrite(req *http.Request) {
	if req.Method != http.MethodGet && req.Method != http.MethodHead {
		e.replace(nil)
	}
}

// readAll returns the responses to the first requests, as far as it gets. If that is all, its connection becomes a spare.
func (c *connector) readAll(ctx context.Context, requests []*http.Request) []*earlyResponse {
	if c.load() != nil {
		return nil
	}
	conn, daemon, err := c.dialDaemon(ctx)
	if err != nil {
		return nil
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	limitUnacknowledged(conn, silenceLimit)
	responses, reusable := pipeline(conn, requests)
	if !stop() || !reusable {
		_ = conn.Close()
		return responses
	}

	limitUnacknowledged(conn, 0) // Its next request may be a stream.
	c.spares.add(c.ctx, daemon.host, func(context.Context) attempt {
		return attempt{host: daemon.host, identity: daemon.identity, conn: conn}
	})
	return responses
}

// pipeline sends all requests without waiting for a response. HTTP/1.1 has the daemon respond in their order.
func pipeline(conn net.Conn, requests []*http.Request) (responses []*earlyResponse, reusable bool) {
	var all bytes.Buffer
	for _, req := range requests {
		if req.Write(&all) != nil {
			return nil, true
		}
	}

	// The daemon stops reading while its responses are not read. A failed write shows as a failed read.
	go func() { _, _ = conn.Write(all.Bytes()) }()

	bounded := &io.LimitedReader{R: conn}
	from := bufio.NewReader(bounded)
	for _, req := range requests {
		bounded.N = MaxAnswer
		resp, err := http.ReadResponse(from, req)
		if err != nil {
			return responses, false
		}
		content, err := io.ReadAll(resp.Body)
		isRedirect := resp.StatusCode/100 == 3 // The ordinary GET follows it.
		if err != nil || isRedirect {
			return responses, false
		}
		resp.Body = io.NopCloser(bytes.NewReader(content))
		responses = append(responses, &earlyResponse{resp, content})

		// Without a leader, each further request would wait for one in its turn.
		if resp.Close || resp.StatusCode == http.StatusServiceUnavailable {
			return responses, false
		}
	}
	return responses, true
}
