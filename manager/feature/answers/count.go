package answers

import (
	"math"

	"skein/manager/api/route"
)

// Count is a number of requests, and how many of them got a server error or no answer.
type Count struct{ Requests, Failed uint64 }

// CountOf reads the counters of proxies. A client that left early is no request.
func CountOf(c route.Counters) Count {
	left := min(c.Statuses.Map()[route.ClientGone], c.Requests)
	failed := c.Errors + c.GaveUp
	// The error of a gRPC call can be reported later than its request.
	return Count{Requests: max(c.Requests-left+c.GaveUp, failed), Failed: failed}
}

func hasFailures(c route.Counters) bool { return CountOf(c).Failed > 0 }

func (c Count) plus(d Count) Count { return Count{c.Requests + d.Requests, c.Failed + d.Failed} }
func (c Count) minus(part Count) Count {
	return Count{c.Requests - part.Requests, c.Failed - part.Failed}
}
func (c Count) rate() float64 { return float64(c.Failed) / float64(max(c.Requests, 1)) }

// chanceOf returns the probability that next would get at least its part of all failures if both versions were alike. This is Fisher's
// one-sided exact test, which also holds for a handful of requests. It returns 1 if next is no worse.
func chanceOf(old, next Count) float64 {
	// The bound on the terms only matters for absurd counts: the sum converges within some times the root of the failures.
	const negligible, maxTerms = 1e-12, 100_000
	if next.rate() <= old.rate() {
		return 1
	}
	all := old.plus(next)
	ways := logChoose(all.Requests, all.Failed)
	chance := 0.0
	for more := range min(old.Failed, next.Requests-next.Failed, maxTerms) + 1 {
		term := math.Exp(logChoose(next.Requests, next.Failed+more) + logChoose(old.Requests, old.Failed-more) - ways)
		chance += term
		if term <= chance*negligible {
			break
		}
	}
	return chance
}

func logChoose(n, k uint64) float64 { return logFactorial(n) - logFactorial(k) - logFactorial(n-k) }

func logFactorial(n uint64) float64 {
	value, _ := math.Lgamma(float64(n) + 1)
	return value
}
