package answers

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"skein/manager/api/route"
)

func second(n int) time.Time { return time.Unix(1_000_000+int64(n), 0) }

// steady returns n samples in which the new version fails some of its requests.
func steady(n int, requests, failed uint64) []Sample {
	return slices.Repeat([]Sample{{New: Count{requests, failed}}}, n)
}

func TestJudge(t *testing.T) {
	sound := Count{Requests: 1000}
	for name, tc := range map[string]struct {
		baseline Count
		samples  []Sample // one a second
		silence  int      // seconds
		want     Finding
	}{
		"all fail":                 {sound, steady(2, 10, 10), 0, Worse},
		"a third fails":            {sound, steady(2, 30, 10), 0, Worse},
		"test requests fail":       {Count{Requests: roundSize}, steady(2, roundSize, roundSize), 0, Worse},
		"failures after long calm": {sound, slices.Concat(steady(600, 10, 0), steady(5, 10, 10)), 0, Worse},
		"none fails":               {sound, steady(1, 1, 0), 0, NoWorse},
		"one stray failure":        {sound, steady(1, 3, 1), 0, NoWorse},
		"within the margin":        {sound, steady(5, 1000, 50), 0, NoWorse},
		"both fail":                {Count{100, 50}, steady(5, 10, 5), 0, NoWorse},
		"an outage has just begun": {sound, append([]Sample{{Old: Count{5, 5}}}, steady(5, 10, 10)...), 0, NoWorse},
		"a burst that has ended":   {sound, slices.Concat(steady(1, 50, 50), steady(1, 50, 0)), 0, NoWorse},
		"a burst that may go on":   {sound, steady(1, 50, 50), 0, Suspect},
		"too few failures":         {sound, steady(4, 1, 1), 0, Suspect},
		"too small a baseline":     {Count{Requests: 1}, steady(5, 10, 10), 0, Suspect},
		"a node may be dead":       {sound, steady(3, 10, 10), 4, Suspect},
		"only excused failures":    {sound, []Sample{{Excused: Count{50, 50}}}, 0, Suspect},
		"no baseline":              {Count{}, steady(5, 10, 10), 0, NotCompared},
		"no requests":              {sound, nil, 0, NotCompared},
	} {
		for i := range tc.samples {
			tc.samples[i].At = second(i + 1)
		}
		if got := Judge(DeployRule, tc.baseline, tc.samples, second(len(tc.samples)-tc.silence)); got.Finding != tc.want {
			t.Errorf("%s: got %+v, want finding %d", name, got, tc.want)
		}
	}
}

func TestChanceIsFishersTest(t *testing.T) {
	for pair, want := range map[[2]Count]float64{
		{{4, 1}, {4, 3}}:   17.0 / 70,
		{{4, 0}, {4, 4}}:   1.0 / 70,
		{{6, 0}, {12, 12}}: 1.0 / 18564,
	} {
		if got := chanceOf(pair[0], pair[1]); math.Abs(got/want-1) > 1e-9 {
			t.Errorf("%v: got %v, want %v", pair, got, want)
		}
	}
}

func TestClientsThatLeave(t *testing.T) {
	for wait, want := range map[time.Duration]Count{10 * time.Millisecond: {}, 3 * time.Second: {1, 1}} {
		c := route.Counters{Requests: 1}
		c.Statuses.Observe(route.ClientGone)
		c.Latency.Observe(wait)
		if got := CountOf(c); got != want {
			t.Errorf("after %v: got %v, want %v", wait, got, want)
		}
	}
}

// isBlamed plays a rollout with random failures, and judges it after each second.
func isBlamed(r *rand.Rand, seconds int, oldRate, newRate float64) bool {
	draw := func(requests uint64, rate float64) Count {
		c := Count{Requests: requests}
		for range requests {
			if r.Float64() < rate {
				c.Failed++
			}
		}
		return c
	}
	perSecond := 2 + r.Uint64N(50)
	baseline := draw(15*perSecond, oldRate)
	var series Series
	for i := range seconds {
		series.Add(Count{}, draw(perSecond, newRate), Circumstances{Now: second(i)})
		if Judge(DeployRule, baseline, series.Samples, second(i)).Finding == Worse {
			return true
		}
	}
	return false
}

func TestErrorRatesOfTheJudge(t *testing.T) {
	const rollouts = 2000
	for _, tc := range []struct {
		oldRate, newRate     float64
		seconds, least, most int
	}{
		// Twenty looks at the chance of DeployRule allow for four false alarms in so many rollouts.
		{0.02, 0.02, 20, 0, 2},
		{0.2, 0.2, 20, 0, 2},
		{0.5, 0.5, 20, 0, 2},
		{0.5, 0.02, 20, 0, 0},
		{0.02, 1, 4, rollouts, rollouts},
		{0.02, 0.5, 20, rollouts * 99 / 100, rollouts},
	} {
		blamed := 0
		for seed := range uint64(rollouts) {
			if isBlamed(rand.New(rand.NewPCG(seed, 0)), tc.seconds, tc.oldRate, tc.newRate) {
				blamed++
			}
		}
		if blamed < tc.least || blamed > tc.most {
			t.Errorf("%+v: %d of %d rollouts were blamed", tc, blamed, rollouts)
		}
	}
}

func TestLongSeriesKeepsItsSum(t *testing.T) {
	var series Series
	for i := range 1000 {
		series.Add(Count{9, 2}, Count{3, 1}, Circumstances{Now: second(i)})
	}
	total := sum(series.Samples)
	if len(series.Samples) > 100 || total.Old != (Count{9000, 2000}) || total.New != (Count{3000, 1000}) {
		t.Errorf("%d samples add up to %+v", len(series.Samples), total)
	}
}
