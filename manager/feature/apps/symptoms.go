package apps

import (
	"fmt"
	"net/http"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
)

// This file finds the second witness that makes a condition of a symptom. Package answers defines the symptoms.

// cameSuddenly reports whether a symptom has taken the place of steady, good traffic that did not have it.
func cameSuddenly(symptom health.Code, h history, now time.Time) bool {
	// A symptom takes up to two minutes to fill the window, so the three minutes before those are the ones to compare with.
	const firstMinute, minutes = 2, 3
	lastMinutes := func(n int) route.Counters { return h.since(now.Add(-time.Duration(n)*time.Minute - readEvery/2)).sum() }
	var before route.Counters
	for n := firstMinute; n < firstMinute+minutes; n++ {
		minute := lastMinutes(n + 1).Sub(lastMinutes(n))
		if answers.Good(minute) < fewest {
			return false
		}
		before = before.Add(minute)
	}
	switch symptom {
	case health.Hangs:
		return 50*before.GaveUp < before.Requests
	case health.Slow:
		return before.Latency.Quantile(0.98) < answers.Slow
	case health.Refuses:
		// The refused clients must be about as many as those who were served, and those must be gone. A scanner comes on top of them.
		usual, latest := answers.Good(before)/minutes, lastMinutes(1)
		moreRefused := answers.Refused(latest) - min(answers.Refused(latest), answers.Refused(before)/minutes)
		return 2*moreRefused >= usual && answers.GoodTrafficCeased(float64(usual), float64(answers.Good(latest)))
	}
	return false
}

// confirms reports whether the answers to test requests show the symptom too.
func confirms(tests []diagnose.TestAnswer, symptom health.Code, c route.Counters) bool {
	matching := 0
	for _, a := range tests {
		sameRefusal := symptom != health.Refuses || a.Status == answers.CommonestRefusal(c)
		if answers.SymptomOfTest(a) == symptom && sameRefusal || symptom == health.Slow && a.Took >= answers.Slow {
			matching++
		}
	}
	if symptom == health.Refuses && matching < len(tests) { // A route such as /static has no front page.
		return false
	}
	return matching > 0
}

// hasLastingConnections reports whether far more requests are open than the counted ones explain. The others are WebSockets or streams,
// which were counted once, maybe hours ago. A service that has only those refuses every plain request.
func hasLastingConnections(open int, c route.Counters) bool {
	const margin = 100
	usuallyOpen := float64(c.Requests) / shortWindow.Seconds() * c.Latency.Quantile(0.5).Seconds()
	return float64(open) > margin*usuallyOpen
}

// refusesEverybody tells a site that turns its users away from one that only scanners and strangers are calling.
func (s site) refusesEverybody(c route.Counters) bool {
	switch answers.CommonestRefusal(c) {
	case http.StatusBadRequest, http.StatusMisdirectedRequest:
		return s.sudden || s.confirmed() && (s.frontServed || !s.served)
	case http.StatusNotFound:
		// An API has no front page either, but then its clients do not ask for one.
		frontWanted := !s.served && 4*c.FrontMissing >= c.Requests
		return s.confirmed() && (s.sudden || s.frontServed || frontWanted)
	}
	return s.sudden // A test request has no login, so its refusal shows nothing.
}

// limits finds requests that are too large, or too slow in coming, for the app or its route. Scanners and strangers do not cause these
// statuses, but one client can, so they raise no alert.
func (v *verdict) limits(c route.Counters) {
	counts := c.Statuses.Map()
	for _, status := range []int{http.StatusRequestTimeout, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge} {
		if n := counts[status]; n >= fewest && 5*n >= c.Requests {
			text := fmt.Sprintf("requests exceed a limit: %d of the last %d got %d %s", n, c.Requests, status, http.StatusText(status))
			v.addReason(health.Reason{Code: health.Refuses, State: health.Degraded, Text: text})
		}
	}
}

// hangs reports whether clients give up, and a second witness shows that those are no long polls.
func (s site) hangs(c route.Counters) bool {
	hasSymptom := s.symptom == health.Hangs && answers.SymptomOf(c) == health.Hangs
	return hasSymptom && (s.confirmed() || s.sudden && answers.NearlyAll(c.GaveUp, c))
}

// symptom makes a condition of a site's symptom, if the evidence is there.
func (v *verdict) symptom(s site, c route.Counters) {
	symptom := answers.SymptomOf(c)
	if symptom == "" {
		return
	}
	if symptom != s.symptom { // It has come since the last reading.
		v.doubt(symptom)
		return
	}
	switch {
	case v.Has(health.Overloaded) && (symptom == health.Hangs || symptom == health.Slow):
		// They follow from the overload: clients spend their patience in the queue, and a learned limit lets each request take 2 seconds.
	case s.hangs(c):
		v.add(health.Down, symptom, "requests hang: %d of the last %d clients gave up waiting", c.GaveUp, c.Requests)
	case symptom == health.RedirectLoop && s.confirmed():
		v.add(health.Down, symptom, "redirect loop: %d of the last %d requests were redirected, and a test request never reaches a page", c.Redirects, c.Requests)
	case symptom == health.Refuses && s.refusesEverybody(c):
		status := answers.CommonestRefusal(c)
		v.add(health.Down, symptom, "requests are refused: %d of the last %d got %d %s", c.Statuses.Map()[status], c.Requests, status, http.StatusText(status))
	case symptom == health.Slow && (s.confirmed() || s.sudden):
		v.add(health.Degraded, symptom, "requests are slow: half of the last %d took about %v or more", c.Requests, c.Latency.Quantile(0.5).Round(100*time.Millisecond))
	case !s.served:
		v.doubt(symptom) // A new leader has not seen how it began.
	}
}
