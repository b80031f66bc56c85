package proxy

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"skein/agent/proxy/unread"
)

// requestBody limits a body in size and in its pauses. It is read in a goroutine that may outlive the handler.
type requestBody struct {
	from    io.ReadCloser
	limit   int64         // 0: none
	pause   time.Duration // 0: any
	http2   bool
	stored  bool                     // from is a copy on this node, so the client's connection is left alone
	control *http.ResponseController // not to be used once end is set
	atEnd   func()                   // is called when the trailer has arrived
	closed  chan struct{}            // the transport is done with it
	reading sync.Mutex               // held during a Read
	head    io.Reader                // was taken from the client already, and is read first; nil: there is none

	mu      sync.Mutex
	touched bool
	read    int64
	// end is what ended the body. The transport reads once more after the last byte, when the server may have closed it.
	end error
}

// Read implements io.Reader.
func (b *requestBody) Read(p []byte) (int, error) {
	b.reading.Lock()
	defer b.reading.Unlock()
	if err := b.begin(); err != nil {
		return 0, err
	}
	n, err := b.readNext(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.readsStream() && b.pause > 0 && b.end == nil { // there the deadline also runs while the task is slow to read
		_ = b.control.SetReadDeadline(time.Time{})
	}
	switch b.read += int64(n); {
	case b.end != nil:
	case b.limit > 0 && b.read > b.limit:
		n, b.end = 0, errBodySize
	case err == nil:
	case err == io.EOF:
		b.end = err
		b.atEnd()
	case b.stored, err == errNotBuffered:
		b.end = errNotBuffered
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.end = errBodyStalls
	default:
		b.end = errBodyBroken
	}
	return n, b.end
}

func (b *requestBody) readNext(p []byte) (int, error) {
	if b.head == nil {
		return b.from.Read(p)
	}

	n, err := b.head.Read(p)
	switch {
	case err == io.EOF:
		b.head = nil
	case err != nil:
		return 0, errNotBuffered
	}
	return n, nil
}

func (b *requestBody) begin() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.touched = true
	switch {
	case b.end != nil:
		return b.end
	case b.stored:
	case b.pause > 0:
		_ = b.control.SetReadDeadline(time.Now().Add(b.pause)) // on a closed connection the read fails too
	case !b.http2:
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return nil
}

// Close keeps a body that was not touched for the next task. Otherwise it ends a Read on an HTTP/2 stream, for which the transport waits.
func (b *requestBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.touched {
		return nil
	}
	select {
	case <-b.closed:
	default:
		close(b.closed)
	}
	if !b.readsStream() {
		return nil
	}
	b.end = cmp.Or(b.end, http.ErrBodyReadAfterClose)
	return b.from.Close()
}

// readsStream reports whether the bytes come from a client's stream of HTTP/2.
func (b *requestBody) readsStream() bool { return b.http2 && !b.stored }

// replay begins again with a copy of the whole body. No transport has got the body yet.
func (b *requestBody) replay(stored io.ReadCloser) {
	b.from = stored
	b.stored = true
	b.atEnd = func() {}

	b.touched = false
	b.read = 0
	b.end = nil
}

// resume begins again with a copy of what was read so far, and then goes on with the client. No transport has got the body yet.
func (b *requestBody) resume(head io.Reader) {
	b.head = head
	b.touched = false
	b.read = 0
}

// touch notes that the request has reached a task.
func (b *requestBody) touch() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.touched = true
}

func (b *requestBody) state() (touched bool, read int64, end error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.touched, b.read, b.end
}

func (b *requestBody) untouched() bool {
	touched, _, _ := b.state()
	return !touched
}

// arrived reports whether the client has sent all of it, or all of a stored one has been read.
func (b *requestBody) arrived() bool {
	_, _, end := b.state()
	return end == io.EOF
}

// fault returns what was wrong with the body, or nil.
func (b *requestBody) fault() *refusal {
	if charged, ok := b.from.(*unread.Body); ok && charged.IsDropped() {
		return errNotBuffered
	}

	_, _, end := b.state()
	r, _ := end.(*refusal)
	return r
}

// await returns when the body has ended for the task, or has not moved for a pause.
func (b *requestBody) await() {
	for moved := true; moved; {
		_, before, _ := b.state()
		select {
		case <-b.closed:
			return
		case <-time.After(cmp.Or(b.pause, clientIdle)):
			_, read, _ := b.state()
			moved = read > before
		}
	}
}

// detach ends all reading, before the handler returns. The server of HTTP/1 would wait for the rest without a limit.
func (b *requestBody) detach() {
	b.mu.Lock()
	cut := b.end != io.EOF && !b.http2 && !b.stored
	if cut {
		_ = b.control.SetReadDeadline(time.Unix(1, 0))
	}
	b.end = cmp.Or(b.end, http.ErrBodyReadAfterClose)
	b.mu.Unlock()
	if cut {
		b.reading.Lock()
		defer b.reading.Unlock()
	}
}

// answerBody is the body of the answer to an upload. Its end is that of the upload too, unless the answer accepts the request: a task
// may end that while it still reads.
type answerBody struct {
	io.ReadCloser
	upload         *requestBody
	accepts, ended bool
}

// Read implements io.Reader.
func (a *answerBody) Read(p []byte) (int, error) {
	n, err := a.ReadCloser.Read(p)
	a.ended = err == io.EOF
	return n, err
}

// Close implements io.Closer.
func (a *answerBody) Close() error {
	if a.accepts && a.ended {
		if !a.upload.arrived() {
			_ = a.upload.control.Flush() // the client may wait for the answer before it sends the rest
		}
		a.upload.await()
	}
	a.upload.detach() // the transport of HTTP/2 waits for its Read
	return a.ReadCloser.Close()
}
