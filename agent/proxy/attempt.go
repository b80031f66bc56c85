package proxy

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"skein/agent/proxy/lasting"
	"skein/agent/proxy/learned"
	"skein/agent/proxy/queue"
)

// attempt is one request at one task. It owns what the request holds there, and what is counted of it. Only the handler's goroutine
// uses it.
type attempt struct {
	x     *exchange
	task  *backend
	began time.Time
	side  learned.Side // of the task; only set for a page load that needs a place

	isOpen   bool            // it counts in task.open
	placed   *placedCall     // nil: it needs no place
	stream   *lasting.Stream // nil: it does not count in task.streams
	response *http.Response  // nil until its header has been counted

	body       taskBody
	isOpenBody bool // it counts in traffic.openBodies
}

// try sends the request to one task. The place is nil if it needs none. After a success, the attempt lasts until x.finish.
func (x *exchange) try(out *http.Request, b *backend, place *queue.Place, wasHeld bool) (err error) {
	out.URL.Host = b.host
	out.Trailer = x.in.Trailer // a clone of the trailer would stay empty

	a := x.beginAttempt(b)
	x.answer, err = a.send(out, place)
	if err != nil {
		a.countFailure(err, wasHeld)
		x.endAttempt()
		return err
	}

	if x.wantsAsset() && lacksAsset(x.answer) && x.retryMissingAsset(out) {
		return nil
	}
	a.countHeader(x.answer)
	return nil
}

func (x *exchange) beginAttempt(b *backend) *attempt {
	x.attempt = &attempt{x: x, task: b, began: time.Now(), isOpen: true}
	x.backend = b
	x.movesTo = nil
	if x.page.NeedsPlace {
		x.attempt.side = x.sideOf(x.to, b)
	}

	b.open.Add(1)
	if x.wantsStream {
		x.attempt.stream = b.streams.Begin()
	}
	if !x.isTest() {
		b.record.useTry()
	}
	return x.attempt
}

// endAttempt does nothing if there is none.
func (x *exchange) endAttempt() {
	if x.attempt != nil {
		x.attempt.end()
		x.attempt = nil
	}
}

// send returns when the task has sent a header, or the client has left.
func (a *attempt) send(out *http.Request, place *queue.Place) (*http.Response, error) {
	if place != nil {
		return a.sendPlaced(out, place)
	}

	response, err := a.x.transport(out, a.task).RoundTrip(out)
	a.tellLimit(false, response, err)
	if err == nil && a.x.metLearnedLimit {
		a.countWithoutPlace()
	}
	return response, err
}

// countHeader records the status and the latency, for the task's ejection and for its revision.
func (a *attempt) countHeader(response *http.Response) {
	a.response = response
	a.x.judgeTask(a.began, nil)
	a.x.count(a.task.revision, a.began, response.StatusCode)

	if a.x.grpc {
		a.x.to.service.traffic.grpc.Store(true)
	}
}

// countFailure is countHeader for an attempt that got none.
func (a *attempt) countFailure(err error, wasHeld bool) {
	x := a.x
	x.judgeTask(a.began, err)
	if errors.Is(err, errConnect) {
		a.stream.Withdraw() // A task that takes no connections is avoided already, and may only be starting.
	}

	mayConnectLater := wasHeld || a.task.starting(startGrace) || errors.Is(err, errSlow)
	switch refusal := x.refusal(err); {
	case errors.Is(err, errConnect) && mayConnectLater:
	case refusal == errNotBuffered: // this node's disk has failed
	case x.unwantedGRPC():
		x.count(a.task.revision, a.began, http.StatusBadRequest)
	default:
		x.count(a.task.revision, a.began, refusal.status)
	}
}

// vacate takes the attempt out of the task's open requests.
func (a *attempt) vacate() {
	if a.isOpen {
		a.isOpen = false
		a.task.open.Add(-1)
	}
}

// end gives up all that the attempt holds, and counts what only its end shows.
func (a *attempt) end() {
	if a.placed != nil {
		a.placed.end()
	}
	a.vacate()
	a.stream.End()
	a.x.atTask += time.Since(a.began)

	traffic := a.x.to.service.traffic
	if a.isOpenBody {
		traffic.openBodies.Add(-1)
	}

	switch {
	case a.hasFailedGRPC():
		traffic.countLateError(a.task.revision)
	case a.body.brokeOff:
		a.countBrokenBody()
	}
}

func (a *attempt) countBrokenBody() {
	x := a.x
	x.brokeOff = true

	if x.isTest() {
		// Without the header, its sender would take the broken connection for a fault of this node.
		_ = http.NewResponseController(&x.response).Flush()
		return
	}

	countedAsSuccess := a.response != nil && a.response.StatusCode < http.StatusInternalServerError
	if countedAsSuccess {
		x.to.service.traffic.countBrokenBody(a.task.revision, a.response.StatusCode, x.in.URL.Path)
	}
}

func (a *attempt) hasFailedGRPC() bool {
	if !a.x.grpc || a.response == nil || a.response.StatusCode != http.StatusOK {
		return false
	}
	return blamesServer(cmp.Or(a.response.Trailer.Get("Grpc-Status"), a.response.Header.Get("Grpc-Status")))
}
