package answers

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
)

// This file defines what a site that is down looks like, for "skein status" and for verdicts.
//
// A symptom is a pattern in the counts that dead sites share with healthy ones: long polls look like a hang, scanners like a site that
// refuses everybody, a link shortener like a redirect loop. It needs a second witness: test requests, or good traffic that has ceased.

const (
	// Fewest errors or slow requests mean something.
	Fewest = 5
	// Slow is the time from which an answer is slow.
	Slow = 2 * time.Second
	// fewestAnswers of one kind, such as redirects, are a symptom.
	fewestAnswers = 10
	downPercent   = 90
)

// NearlyAll reports whether a part of the requests is so large that it stands for everybody's.
func NearlyAll(part uint64, c route.Counters) bool { return 100*part >= downPercent*c.Requests }

// FailsEverybody reports whether server errors alone show that a site is down.
func FailsEverybody(c route.Counters) bool { return c.Errors >= Fewest && NearlyAll(c.Errors, c) }

// SymptomOf returns the condition that the counts point to, or "".
func SymptomOf(c route.Counters) health.Code {
	switch {
	case c.GaveUp >= Fewest && 2*c.GaveUp >= c.Requests:
		return health.Hangs
	case Refused(c) >= fewestAnswers && NearlyAll(Refused(c), c):
		return health.Refuses
	case c.Redirects >= fewestAnswers && 2*c.Redirects >= c.Requests:
		return health.RedirectLoop
	case c.Requests >= Fewest && c.Latency.Quantile(0.5) >= Slow:
		return health.Slow
	}
	return ""
}

// SymptomOfTest returns the way of being down that the answer to a test request points to, or "".
func SymptomOfTest(a diagnose.TestAnswer) health.Code {
	switch {
	case a.Loops:
		return health.RedirectLoop
	case a.Status == 0:
		return health.Hangs
	case a.Status >= http.StatusInternalServerError, a.BrokeOff:
		return health.Requests
	case a.Status == http.StatusBadRequest, a.Status == http.StatusNotFound, a.Status == http.StatusMisdirectedRequest:
		return health.Refuses // A test request has no login, so other refusals show nothing.
	}
	return ""
}

// GoodTrafficCeased compares two rates of good answers. A scanner or a crawler comes on top of the users, and leaves theirs as it was.
func GoodTrafficCeased(usual, latest float64) bool { return 4*latest <= usual }

func refusals(c route.Counters) map[int]uint64 {
	counts := c.Statuses.Map()
	maps.DeleteFunc(counts, func(status int, _ uint64) bool { return status >= route.ClientGone })
	return counts
}

// Refused counts the answers that blame the client.
func Refused(c route.Counters) (sum uint64) {
	for _, n := range refusals(c) {
		sum += n
	}
	return sum
}

// CommonestRefusal returns the status of most of those, and 0 if there are none.
func CommonestRefusal(c route.Counters) (commonest int) {
	counts := refusals(c)
	for _, status := range slices.Sorted(maps.Keys(counts)) {
		if counts[status] > counts[commonest] {
			commonest = status
		}
	}
	return commonest
}

// Good counts the requests that were served.
func Good(c route.Counters) uint64 {
	return c.Requests - min(c.Requests, c.Errors+Refused(c)+c.Statuses.Map()[route.ClientGone])
}
