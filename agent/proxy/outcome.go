package proxy

import (
	"errors"
	"hash/maphash"
	"net/http"
	"strings"
	"time"
)

// maxPromptBody is the largest body whose upload is taken to add nothing to the time of its request.
const maxPromptBody = 64 << 10

// result is how a request to a task has ended.
type result int

const (
	answered  result = iota // with a status below 500
	errored                 // with a higher one, or with a broken connection
	timedOut                // by the timeout of its route
	abandoned               // by its client
)

// outcome is what one request says about its task.
type outcome struct {
	kind   requestKind
	result result
	began  time.Time
	took   time.Duration // until the header of the answer; 0 if that depended on the client
}

// requestKind is the same for requests that healthy tasks are likely to answer alike.
type requestKind uint64

var kindSeed = maphash.MakeSeed()

// kindOf hashes the method, the segments of the path and the name of the first parameter. A part with a digit counts as an id, and is
// left out.
func kindOf(r *http.Request) requestKind {
	sum := maphash.String(kindSeed, r.Method)
	add := func(part string) {
		sum *= 31
		if !strings.ContainsFunc(part, func(c rune) bool { return c >= '0' && c <= '9' }) {
			sum += maphash.String(kindSeed, part)
		}
	}
	for segment := range strings.SplitSeq(r.URL.Path, "/") {
		add(segment)
	}
	parameter, _, _ := strings.Cut(r.URL.RawQuery, "=")
	add(parameter)
	return requestKind(sum)
}

// outcome describes the attempt that has just ended with err. telling is false if it says nothing about the task's health.
func (x *exchange) outcome(began time.Time, err error) (o outcome, telling bool) {
	o = outcome{kind: kindOf(x.in), began: began}
	if x.sentPromptly() {
		o.took = time.Since(began)
	}
	if err == nil {
		if x.answer.StatusCode >= http.StatusInternalServerError || x.grpc && blamesServer(x.answer.Header.Get("Grpc-Status")) {
			o.result = errored
		}
		return o, true
	}
	if errors.Is(err, errConnect) || x.unwantedGRPC() { // a task that takes no connections is avoided already
		return o, false
	}
	switch x.refusal(err) {
	case errNoAnswer:
		o.result = errored
	case errLate:
		o.result = timedOut
	case errClientGone:
		o.result = abandoned
		return o, o.took >= minSlow
	default:
		return o, false
	}
	return o, true
}

// sentPromptly reports whether the task has had the whole request from the start, as far as that can be told.
func (x *exchange) sentPromptly() bool {
	if x.body == nil {
		return true
	}
	small := x.in.ContentLength > 0 && x.in.ContentLength <= maxPromptBody
	return (small || x.grpc) && x.body.arrived()
}

// unwantedGRPC reports whether the request is gRPC for a service that is not known to speak it. Anybody can send that to a web server.
func (x *exchange) unwantedGRPC() bool {
	return x.grpc && !x.to.H2C && !x.to.service.traffic.grpc.Load()
}

// blamesServer reports whether a gRPC status is "unknown", "internal", "unavailable" or "data loss".
func blamesServer(status string) bool {
	return status == "2" || status == "13" || status == "14" || status == "15"
}
