package proxy

import (
	"cmp"
	"context"
	"net/http"
	"time"
)

// This file has a request's time at a task, on a route with max-concurrency. Most servers go on working for a client that has left. If
// that freed its place, the task would get another request, and the queue would move back into the app.

// longestPlace frees the place of a request whose route has no timeout.
const longestPlace = time.Minute

// placedCall is a request that its client cannot cancel before the header of the response.
type placedCall struct {
	cancel func()
	// overdue is closed when the place was freed without a response.
	overdue chan struct{}

	done     chan struct{} // closed when these two are set, and the place is free
	response *http.Response
	err      error
}

// send returns when the task has responded or the client has left. After an error, the caller calls awaitAbandoned.
func (x *exchange) send(out *http.Request, b *backend) (*http.Response, error) {
	if x.place == nil {
		return x.transport(out, b).RoundTrip(out)
	}

	began := time.Now()
	call := x.startPlaced(out, b)
	select {
	case <-call.done:
	case <-out.Context().Done():
		b.places.unanswered.CompareAndSwap(nil, &began)
		if x.queuedFor > x.to.QueueTimeout {
			x.to.service.traffic.backlog.giveUp()
		}
		x.abandoned = call
		return nil, errClientGone
	}

	context.AfterFunc(out.Context(), call.cancel)
	if call.err != nil && x.refusal(call.err) == errLate {
		b.places.unanswered.CompareAndSwap(nil, &began)
	}
	return call.response, call.err
}

// startPlaced hands the request's place over to a call.
func (x *exchange) startPlaced(out *http.Request, b *backend) *placedCall {
	ctx, cancel := context.WithCancel(context.WithoutCancel(out.Context()))
	call := &placedCall{cancel: cancel, overdue: make(chan struct{}), done: make(chan struct{})}

	place := x.place
	x.place = nil

	go func() {
		defer close(call.done)
		defer place.Free()

		// The transport's timeout begins at the end of the body, which never comes if the task does not read.
		if b.timeout == 0 || out.Body != nil {
			overdue := time.AfterFunc(cmp.Or(b.timeout, x.proxy.longestPlace), func() {
				place.Free()
				close(call.overdue)
			})
			defer overdue.Stop()
		}

		began := time.Now()
		call.response, call.err = x.transport(out, b).RoundTrip(out.WithContext(ctx))
		if call.err != nil {
			return
		}

		b.places.unanswered.Store(nil)
		if !x.isTest() {
			x.to.service.traffic.countCompleted(b.revision, time.Since(began))
		}
	}()
	return call
}

// awaitAbandoned keeps the handler until a call without a client has ended, since that may still read the request's body.
func (x *exchange) awaitAbandoned() {
	call := x.abandoned
	if call == nil {
		return
	}
	x.abandoned = nil

	x.awaitResponseOrDrain(call)
	call.cancel()
	<-call.done

	if call.err == nil {
		call.response.Body.Close()
	}
}

// awaitResponseOrDrain does not keep a task from stopping: its node waits for every open request.
func (x *exchange) awaitResponseOrDrain(call *placedCall) {
	for {
		table := x.proxy.table.Load()
		if x.backend.retired.Load() {
			return
		}

		select {
		case <-table.replaced:
		case <-call.done:
			return
		case <-call.overdue:
			return
		}
	}
}
