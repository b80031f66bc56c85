package proxy

import (
	"errors"
	"net/http"
	"time"

	"skein/agent/proxy/learned"
)

// This file connects a service without max-concurrency to the limit that it learns under overload.
//
// Only page loads are watched, and only they are ever held. Polls, streams, forms, webhooks and the rest of a page pass as if there were
// no limit.

// pageLoad is a request that a learned limit watches. The zero value is any other request.
type pageLoad struct {
	learned.Request
	limit       *learned.Limit
	traffic     *traffic // of the limit's service
	hasDeparted bool
}

// carryLimit returns the learned limit for a new record of a service, or nil if it may have none.
func (s *service) carryLimit(old *service) *learned.Limit {
	switch {
	case !s.LearnsLimit:
		return nil
	case old.learned == nil:
		return learned.New(time.Now())
	}
	return old.learned
}

// isPageLoad leaves out a request with a body, whose time depends on its client.
func isPageLoad(r *http.Request) bool {
	return r.Method == http.MethodGet && r.ContentLength == 0 && isNavigation(r.Header) && r.Header["Upgrade"] == nil
}

// meetLearnedLimit reports whether the service has one at this moment. It must be followed by departFromLimit.
func (x *exchange) meetLearnedLimit() (holds bool) {
	limit := x.to.service.learned
	if limit == nil {
		return false
	}

	if isPageLoad(x.in) && !x.isTest() {
		x.page = pageLoad{Request: limit.Arrive(time.Now(), x.client.addr), limit: limit, traffic: x.to.service.traffic}
		return x.page.NeedsPlace
	}

	// On a healthy site, other requests read neither the clock nor anything under a lock.
	return limit.Places(learned.Established) > 0 && !x.isTest() && limit.Holds(time.Now())
}

// departFromLimit is for the moment at which the visitor's wait ends. Further calls do nothing.
func (x *exchange) departFromLimit(hasLeft bool) {
	if x.page.limit == nil || x.page.hasDeparted {
		return
	}
	x.page.hasDeparted = true

	// A visitor who was held for a ready task has not given up on a slow app.
	var inVain time.Duration
	if hasLeft {
		inVain = x.queuedFor + x.atTask
		if x.attempt != nil {
			inVain += time.Since(x.attempt.began)
		}
	}
	x.page.limit.Depart(x.page.Request, inVain)
}

// needsLearnedPlace is false again once the service has lost its right to learn, or the route has gone to another one.
func (x *exchange) needsLearnedPlace(to *target) bool {
	return x.page.NeedsPlace && to.service.learned == x.page.limit
}

// placesAt returns how many places of a task the request may use, or 0 if it needs none.
func (x *exchange) placesAt(to *target, b *backend) int {
	if x.needsLearnedPlace(to) {
		return x.page.limit.Places(x.sideOf(to, b))
	}
	return to.MaxConcurrency
}

func (x *exchange) sideOf(to *target, b *backend) learned.Side {
	if x.proxy.trialOf(to.service).covers(b) {
		return learned.OnTrial
	}
	return learned.Established
}

// tellLimit passes on how the task has responded to a page load. The goroutine of a placedCall may call it.
func (a *attempt) tellLimit(hadPlace bool, response *http.Response, err error) {
	page := &a.x.page
	if page.limit == nil {
		return
	}

	ended := learned.Attempt{Request: page.Request, Side: a.side, HadPlace: hadPlace, Began: a.began, Result: a.resultOf(response, err)}
	if hasChanged := page.limit.Observe(time.Now(), ended); hasChanged {
		page.traffic.queue.Dispatch()
	}
}

func (a *attempt) resultOf(response *http.Response, err error) learned.Result {
	if err == nil {
		if response.StatusCode/100 == 2 || response.StatusCode == http.StatusNotModified {
			return learned.Served
		}
		return learned.NoPage
	}

	refusal := a.x.refusal(err)
	if !errors.Is(err, errConnect) && (refusal == errClientGone || refusal == errLate) {
		return learned.GaveUp
	}
	return learned.Failed
}

// countWithoutPlace completes the lane of a request that has passed a learned limit. Only with the rest of a page's requests can the
// managers tell how much work a shed page load stands for.
func (a *attempt) countWithoutPlace() {
	x := a.x

	var atTask time.Duration
	if x.buffered != nil || x.sentPromptly() {
		atTask = time.Since(a.began)
	}
	x.to.service.traffic.countInLane(x.lane, atTask)
}
