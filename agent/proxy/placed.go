package proxy

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"skein/agent/proxy/learned"
	"skein/agent/proxy/queue"
	"skein/manager/api/route"
)

// This file has a request's time at a task, if it needs a place there. Most servers go on working for a client that has left. If
// that freed its place, the task would get another request, and the queue would move back into the app.

// longestPlace frees the place of a request whose route has no timeout.
const longestPlace = time.Minute

// placedCall is a request that its client cannot cancel while it has its place.
type placedCall struct {
	task    *backend
	traffic *traffic // nil: the request is a test
	lane    route.Lane
	began   time.Time
	overdue *time.Timer
	// yields frees the place of a learned limit early; nil under a written one. To the call, the place still seems taken.
	yields *time.Timer

	mu    sync.Mutex
	place *queue.Place  // nil once it is free
	freed chan struct{} // closed then
	// isPage is set with the header of a streamed page, which is completed only as its place is freed.
	isPage bool

	done     chan struct{} // closed when these two are set
	response *http.Response
	err      error

	isAbandoned bool // the client has left before that
}

func (a *attempt) sendPlaced(out *http.Request, place *queue.Place) (*http.Response, error) {
	x := a.x
	call := a.startPlaced(out, place)
	a.placed = call

	select {
	case <-call.done:
	case <-out.Context().Done():
		call.isAbandoned = true
		a.task.places.unanswered.CompareAndSwap(nil, new(a.began))
		x.departFromLimit(true)
		neededExtraWait := x.queuedFor > x.queueTimeout()+x.overtime()
		if neededExtraWait {
			x.to.service.traffic.backlog.giveUp()
		}
		return nil, errClientGone
	}

	if call.err != nil && x.refusal(call.err) == errLate {
		a.task.places.unanswered.CompareAndSwap(nil, new(a.began))
	}
	return call.response, call.err
}

func (a *attempt) startPlaced(out *http.Request, place *queue.Place) *placedCall {
	x := a.x
	call := &placedCall{task: a.task, lane: x.lane, began: a.began, place: place, freed: make(chan struct{}), done: make(chan struct{})}
	if !x.isTest() {
		call.traffic = x.to.service.traffic
	}

	// The transport's timeout begins at the end of the request's body, which never comes if the task does not read.
	// It does not cover the body of a page either.
	call.overdue = time.AfterFunc(cmp.Or(a.task.timeout, x.proxy.longestPlace), call.free)
	if x.needsLearnedPlace(x.to) {
		call.yields = time.AfterFunc(learned.LongestPlace, place.Free)
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(out.Context()))
	context.AfterFunc(out.Context(), func() {
		call.awaitFreeOrDrain(x.proxy)
		cancel()
	})

	go call.run(a, x.transport(out, a.task), out.WithContext(ctx))
	return call
}

func (c *placedCall) run(a *attempt, transport http.RoundTripper, out *http.Request) {
	defer close(c.done)

	c.response, c.err = transport.RoundTrip(out)
	a.tellLimit(true, c.response, c.err)
	if c.err != nil {
		c.free()
		return
	}
	c.task.places.unanswered.Store(nil)

	if isStreamedPage(out.Method, c.response) && c.keepForPage() {
		return
	}
	c.countCompleted()
	c.free()
}

// keepForPage reports whether the call still has its place.
func (c *placedCall) keepForPage() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.isPage = c.place != nil
	return c.isPage
}

func (c *placedCall) countCompleted() {
	if c.traffic != nil {
		c.traffic.countCompleted(c.task.revision, c.lane, time.Since(c.began))
	}
}

// free passes the place on, unless that has happened. The request goes on for as long as its client stays.
func (c *placedCall) free() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.place == nil {
		return
	}

	if c.isPage {
		c.countCompleted()
	}
	c.place.Free()
	c.place = nil
	close(c.freed)
}

// awaitFreeOrDrain does not keep a task from stopping: its node waits for every open request.
func (c *placedCall) awaitFreeOrDrain(p *Proxy) {
	for {
		table := p.table.Load()
		if c.task.retired.Load() {
			return
		}

		select {
		case <-table.replaced:
		case <-c.freed:
			return
		}
	}
}

// end keeps the handler until a call without a client has ended, since that may still read the request's body.
func (c *placedCall) end() {
	<-c.done
	if c.isAbandoned && c.err == nil {
		if c.isPage {
			discardPage(c.response.Body)
		}
		c.response.Body.Close()
	}

	c.overdue.Stop()
	if c.yields != nil {
		c.yields.Stop()
	}
	c.free()
}
