package autoscale

import (
	"math"
	"time"

	"skein/manager/api/route"
	"skein/manager/demand"
)

// This file compares what a service has completed on its limited routes in two spans of time.

// siteBurst requests of the site's own pages count as one observation: they come together, and most take next to no time.
const siteBurst = 10

// throughput is what was counted between two readings.
type throughput struct {
	route.Counters
	span time.Duration
}

func between(first, last reading) throughput {
	return throughput{Counters: last.counted.Sub(first.counted), span: last.at.Sub(first.at)}
}

func (t throughput) perSecond() float64 { return float64(t.Completed) / t.span.Seconds() }

func (t throughput) observations() float64 {
	site := float64(min(t.Lanes[route.LaneSite].Completed, t.Completed))
	return float64(t.Completed) - site + site/siteBurst
}

// comparison has the natural logarithms of ratios, so that 0.1 is about 10 % more, and a margin means the same in both directions.
type comparison struct {
	gain      float64 // in completed work a second
	responses float64 // the gain in their plain number
	slowdown  float64 // in the time of a request at the task
	noise     float64 // the standard error of these
}

// compare tells how more replicas did against fewer. It values responses at the times of the fewer, which include less waiting inside
// the app. Without responses on both sides, the noise is infinite.
func compare(fewer, more throughput) comparison {
	times := demand.TimesOf(fewer.Counters)
	workOfFewer := times.Completed(fewer.Counters)
	workOfMore := times.Completed(more.Counters)
	if workOfFewer == 0 || workOfMore == 0 {
		return comparison{noise: math.Inf(1)}
	}

	return comparison{
		gain:      math.Log(workOfMore / more.span.Seconds() / (workOfFewer / fewer.span.Seconds())),
		responses: math.Log(more.perSecond() / fewer.perSecond()),
		slowdown:  math.Log(float64(more.TaskMicros) / 1e6 / workOfMore),
		noise:     math.Sqrt(1/fewer.observations() + 1/more.observations()),
	}
}

// hasRisen reports whether the gain is worth multiplying the replicas by growth: 10 % beyond the noise, or less for a small step.
func (c comparison) hasRisen(growth float64) bool {
	return c.gain > min(0.1, math.Log(growth)/4)+c.noise
}

// showsNoUse reports whether multiplying the replicas by growth has clearly been in vain.
func (c comparison) showsNoUse(growth float64) bool {
	expected := math.Log(growth)
	wouldHaveShown := expected-max(c.gain, 0) > 3*c.noise

	// More places before the same bottleneck make each request slower. Replicas that merely get no requests do not.
	waitsInApp := c.slowdown > expected/2

	// Within a few seconds, a wave of HTML can end before its API calls do. Work then misleads, but the number of responses does not.
	hasKeptPace := c.responses > expected
	return wouldHaveShown && waitsInApp && !hasKeptPace && !c.hasRisen(growth)
}
