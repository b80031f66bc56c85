// Package answers decides whether a new version of a routed service answers requests worse than the old one. Deploys and canaries both
// ask it. See DESIGN.md.
package answers

import (
	"fmt"
	"slices"
	"time"
)

const (
	// window is how far back the latest requests are looked at by themselves: hours without errors must not hide a minute full of them.
	window = 30 * time.Second
	// burst is the time within which failures count as one event. It is a little less than the time between two reports of a proxy.
	burst = 900 * time.Millisecond
	// lastMoments of the old version are looked at by themselves, because an outage may have begun just before it left.
	lastMoments = 3 * time.Second
	// Enough requests of the new version show that it works, if they are answered.
	Enough = 10
)

// Sample is what both versions answered between two readings.
type Sample struct {
	At       time.Time
	Old, New Count
	// Excused are requests to the new version whose failure would have another explanation. They can speak for it, but never against it.
	Excused Count
}

// Rule says what a clear regression is.
type Rule struct {
	// Margin is by how much the share of failed requests may exceed the old version's, from 0 to 1.
	Margin float64
	// Failures is the least number of failed requests.
	Failures uint64
	// Chance is the highest accepted probability that two equal versions would look so different at one look.
	Chance float64
	// Literal is for a margin that the user has set. It holds as it stands, with no allowance for chance or bursts.
	Literal bool
}

// DeployRule applies without anybody having asked for it, and is tried many times in a deploy. So it takes only gross differences.
var DeployRule = Rule{Margin: 0.1, Failures: 5, Chance: 1e-4}

// Finding is the result of a comparison. A greater one outweighs a lesser.
type Finding int

// The findings.
const (
	NotCompared Finding = iota // one of the versions had no request
	NoWorse
	Suspect // the new version looks worse, and more answers are needed to tell
	Worse
)

// Verdict is a finding with the counts that it rests on.
type Verdict struct {
	Finding  Finding
	Old, New Count
}

// Describe puts the counts into words, with a noun such as "requests".
func (v Verdict) Describe(noun string) string {
	return fmt.Sprintf("%d of %d %s failed (%.1f%%), against %d of %d with the old version",
		v.New.Failed, v.New.Requests, noun, 100*v.New.rate(), v.Old.Failed, v.Old.Requests)
}

// MostlyFails reports whether the new version is in doubt and has failed most of its requests. An excuse for those failures is no
// evidence that it works, so waiting for more answers must not end in its favour.
func (v Verdict) MostlyFails() bool {
	return v.Finding == Suspect && 2*v.New.Failed > v.New.Requests
}

// Judge compares two versions. baseline is what the old one answered before the samples, which are in the order of time.
// All nodes are known to have been alive at the time heard.
func Judge(rule Rule, baseline Count, samples []Sample, heard time.Time) Verdict {
	whole := judgeSpan(rule, baseline, samples, heard)
	latest := lastOf(samples, window)
	if whole.Finding == Worse || len(latest) == len(samples) {
		return whole
	}
	before := sum(samples[:len(samples)-len(latest)])
	if lately := judgeSpan(rule, baseline.plus(before.Old), latest, heard); lately.Finding == Worse {
		return lately
	}
	return whole
}

func judgeSpan(rule Rule, baseline Count, samples []Sample, heard time.Time) Verdict {
	total := sum(samples)
	old := oldCount(rule, baseline, samples)
	all := total.New.plus(total.Excused)
	if all.Requests == 0 || old.Requests == 0 && !rule.Literal {
		return Verdict{NotCompared, old, all}
	}
	exceeds := func(c Count) bool { return c.rate() > old.rate()+rule.Margin }
	lasting := total.New.minus(worstBurst(samples))
	regressed := exceeds(total.New) && total.New.Failed >= rule.Failures
	if regressed && !rule.Literal {
		regressed = exceeds(lasting) && chanceOf(old, total.New) <= rule.Chance
	}
	if regressed {
		// A dead node causes failures for some seconds before it is marked down. A good part of them has to be older than that doubt.
		confirmed := sum(samples[:countUntil(samples, heard)]).New
		if exceeds(confirmed) && 3*confirmed.Failed >= total.New.Failed {
			return Verdict{Worse, old, total.New}
		}
		return Verdict{Suspect, old, total.New}
	}
	if lasting.Requests >= Enough && !exceeds(lasting) {
		return Verdict{NoWorse, old, total.New}
	}
	stray := all.Failed == 1 && all.Requests > 1
	if !stray && (exceeds(all) || exceeds(total.New)) {
		return Verdict{Suspect, old, all}
	}
	return Verdict{NoWorse, old, all}
}

// oldCount returns the answers of the old version to compare with. If it has itself become worse lately, the cause is one that both
// versions share, and its better past is left out.
func oldCount(rule Rule, baseline Count, samples []Sample) Count {
	const unlikely = 0.01
	samples = slices.DeleteFunc(slices.Clone(samples), func(s Sample) bool { return s.Old.Requests == 0 })
	beside := sum(samples).Old
	if rule.Literal && beside.Requests > 0 {
		return beside
	}
	old := baseline.plus(beside)
	for _, later := range []Count{beside, sum(lastOf(samples, lastMoments)).Old} {
		if later.Failed > 1 && chanceOf(old.minus(later), later) <= unlikely {
			old = later
		}
	}
	return old
}

// worstBurst returns the new version's requests in the moment that had the most failures.
func worstBurst(samples []Sample) Count {
	var worst Count
	for i, s := range samples {
		moment := sum(samples[i:countUntil(samples, s.At.Add(burst))]).New
		if moment.Failed > worst.Failed {
			worst = moment
		}
	}
	return worst
}

func sum(samples []Sample) Sample {
	var total Sample
	for _, s := range samples {
		total.At = s.At
		total.Old = total.Old.plus(s.Old)
		total.New = total.New.plus(s.New)
		total.Excused = total.Excused.plus(s.Excused)
	}
	return total
}

// countUntil returns how many samples are not later than a time.
func countUntil(samples []Sample, t time.Time) int {
	n, _ := slices.BinarySearchFunc(samples, t.Add(time.Nanosecond), func(s Sample, t time.Time) int { return s.At.Compare(t) })
	return n
}

// lastOf returns the samples within a span before the last one.
func lastOf(samples []Sample, span time.Duration) []Sample {
	if len(samples) == 0 {
		return nil
	}
	return samples[countUntil(samples, samples[len(samples)-1].At.Add(-span)):]
}
