package proxy

import (
	"io"
	"net/http"
	"strings"
	"time"
)

// This file follows an attempt from the header of its response to the end of the body.

// maxBlocked is how long the writes of a streamed page to its visitor may take in all, before the page loses its place. Compressed HTML
// has no length either, and those who read it slowly must not keep others out.
const maxBlocked = 100 * time.Millisecond

func hasMediaType(response *http.Response, want string) bool {
	mediaType, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), want)
}

// isStreamedPage reports whether the task may do its work only after the header, as React's servers do.
func isStreamedPage(method string, response *http.Response) bool {
	if method != http.MethodGet || response.ContentLength >= 0 {
		return false
	}
	return hasMediaType(response, "text/html") || hasMediaType(response, "text/x-component")
}

// followBody is for the response that goes to the client.
func (a *attempt) followBody(response *http.Response) {
	x := a.x
	a.countStream()

	if !x.grpc && !x.isUpgraded() {
		a.body = taskBody{ReadCloser: response.Body, attempt: a}
		response.Body = &a.body
	}

	// A stream would outlast the learned limit, and hide from the autoscaler for hours.
	keepsPlace := a.placed != nil && a.placed.isPage
	if x.metLearnedLimit && !keepsPlace {
		x.leaveLimitedInFlight()
	}

	switch {
	case x.isEndless:
		a.vacate() // a stream is mostly idle, and says nothing of how busy its task is
	case a.placed == nil:
	case a.placed.isPage:
		response.Body = &pageBody{ReadCloser: response.Body, call: a.placed, leave: x.cancel, mayBlock: x.proxy.maxBlocked}
	case response.ContentLength < 0 && !x.isTest() && !x.metLearnedLimit:
		a.isOpenBody = true
		x.to.service.traffic.openBodies.Add(1)
	}
}

// countStream corrects the task's streams, which went by the request until now.
func (a *attempt) countStream() {
	if !a.x.isStream() || a.x.isTest() {
		a.stream.End()
		return
	}

	if a.stream == nil {
		a.stream = a.task.streams.Begin()
	}
	a.stream.Accept()
}

// taskBody notices when a body lacks its end.
type taskBody struct {
	io.ReadCloser
	attempt  *attempt
	brokeOff bool // by a fault of the task
	wasCut   bool // by a drain
}

// Read implements io.Reader.
func (b *taskBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.noteMissingEnd()
	}
	return n, err
}

// noteMissingEnd finds out whose doing it is that the body ends at this moment.
func (b *taskBody) noteMissingEnd() {
	x := b.attempt.x
	task := b.attempt.task

	hasVisitorLeft := x.in.Context().Err() != nil
	// A task that closes a connection with unread bytes resets it.
	isUploadRefused := x.body != nil && (x.answer.StatusCode >= http.StatusMultipleChoices || !x.body.arrived())

	switch {
	case hasVisitorLeft, isUploadRefused:
	case task.drain.HasBegun(), x.lasting.WasCut():
		b.wasCut = true
	case task.retired.Load():
	case x.isEndless, hasMediaType(x.answer, "text/event-stream"):
		// Many servers end an event stream by closing, also one that responds to a POST.
	default:
		b.brokeOff = true
	}
}

// pageBody is a streamed page with a place. Between two reads, the handler writes to the visitor.
type pageBody struct {
	io.ReadCloser
	call  *placedCall
	leave func() // tells the call that nobody awaits the page

	hasEnded     bool
	mayBlock     time.Duration // what is left of maxBlocked
	writingSince time.Time
	blocked      *time.Timer // nil: no write is under way
}

// Read implements io.Reader.
func (b *pageBody) Read(p []byte) (int, error) {
	b.endWrite()

	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.hasEnded = true
		b.call.free()
		return n, err
	}

	b.beginWrite()
	return n, nil
}

func (b *pageBody) beginWrite() {
	if b.mayBlock <= 0 {
		b.call.free()
		return
	}

	b.writingSince = time.Now()
	b.blocked = time.AfterFunc(b.mayBlock, b.call.free)
}

func (b *pageBody) endWrite() {
	if b.blocked == nil {
		return
	}

	b.blocked.Stop()
	b.blocked = nil
	b.mayBlock -= time.Since(b.writingSince)
}

// Close waits for the rest of a page whose visitor has left.
func (b *pageBody) Close() error {
	b.endWrite()

	if !b.hasEnded {
		b.leave()
		discardPage(b.ReadCloser)
	}
	return b.ReadCloser.Close()
}

// discardPage returns when the task has ended the page, or when its call is cancelled by the timeout or a drain.
func discardPage(body io.Reader) { _, _ = io.Copy(io.Discard, body) }
