package answers

import (
	"fmt"
	"time"

	"skein/manager/api/route"
)

// This file compares two versions that share the traffic. Deploys and canaries both use it.

const (
	// window is how far back the latest requests are looked at by themselves: hours without errors must not hide a minute full of them.
	window = 30 * time.Second
	// burst is the time within which failures count as one event. It is a little less than the time between two reports of a proxy.
	burst = 900 * time.Millisecond
	// Enough requests of the new version show that it works, if they are answered.
	Enough = 10
)

// Rule says what a clear regression is.
type Rule struct {
	// Margin is by how much the share of failed requests may exceed the old version's, from 0 to 1.
	Margin float64
	// Failures is the least number of failed requests.
	Failures uint64
	// Chance is the highest accepted probability that two equal versions would look so different at one look.
	Chance float64
	// Literal is for a margin that the user has set. It allows nothing for chance or bursts, and a client that gives up is no error.
	Literal bool
	// Assumed stands in for an old version that gets too few requests, as after a blue/green switch.
	Assumed Count
}

// Finding is the result of a comparison.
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

// String puts the counts into words.
func (v Verdict) String() string {
	return fmt.Sprintf("%d of %d requests failed (%.1f%%), against %d of %d with the old version",
		v.New.Failed, v.New.Requests, 100*v.New.rate(), v.Old.Failed, v.Old.Requests)
}

// MostlyFails reports whether the new version is in doubt and has failed most of its requests. Waiting for more answers must then not
// end in its favour.
func (v Verdict) MostlyFails() bool {
	return v.Finding == Suspect && 2*v.New.Failed > v.New.Requests
}

// Compare judges the new version by samples in which both had the same traffic. Those until the time settled can speak for it, but
// never against it. All nodes are known to have been alive at the time heard.
func Compare(rule Rule, samples Samples, settled, heard time.Time) Verdict {
	if len(samples) == 0 {
		return Verdict{}
	}
	telling := samples.after(settled)
	verdict := rule.compare(telling, heard)
	if verdict.Finding == Worse {
		return verdict
	}
	latest := telling.after(samples[len(samples)-1].At.Add(-window))
	if lately := rule.compare(latest, heard); lately.Finding == Worse {
		return lately
	}
	if verdict.Finding == Suspect || verdict.New.Requests >= Enough {
		return verdict
	}
	verdict = rule.compare(samples, heard)
	verdict.Finding = min(verdict.Finding, Suspect)
	return verdict
}

func (r Rule) compare(samples Samples, heard time.Time) Verdict {
	total := samples.sum()
	verdict := Verdict{Old: r.count(total.Old), New: r.count(total.New)}
	old, next := verdict.Old, verdict.New
	if old.Requests < Enough && old.Failed == 0 {
		old = old.plus(r.Assumed)
	}
	if next.Requests == 0 || old.Requests == 0 {
		return verdict
	}
	exceeds := func(c Count) bool { return c.rate() > old.rate()+r.Margin }
	if !exceeds(next) {
		verdict.Finding = NoWorse
		return verdict
	}
	lasting := next.minus(r.worstBurst(samples))
	beyondChance := r.Literal || exceeds(lasting) && chanceOf(old, next) <= r.Chance
	regressed := next.Failed >= r.Failures && beyondChance
	// A dead node causes failures for some seconds before it is marked down. A good part of them has to be older than that doubt.
	confirmed := r.count(samples.until(heard).sum().New)
	burstIsOver := lasting.Requests >= Enough && !exceeds(lasting)
	stray := next.Failed == 1 && next.Requests > 1
	switch {
	case regressed && exceeds(confirmed) && 3*confirmed.Failed >= next.Failed:
		verdict.Finding = Worse
	case regressed, !burstIsOver && !stray:
		verdict.Finding = Suspect
	default:
		verdict.Finding = NoWorse
	}
	return verdict
}

func (r Rule) count(c route.Counters) Count {
	if r.Literal {
		return Count{Requests: max(c.Requests, c.Errors), Failed: c.Errors}
	}
	return CountOf(c)
}

// worstBurst returns the new version's requests in the moment that had the most failures.
func (r Rule) worstBurst(samples Samples) Count {
	var worst Count
	for i, s := range samples {
		moment := r.count(samples[i:].until(s.At.Add(burst)).sum().New)
		if !s.merged && moment.Failed > worst.Failed {
			worst = moment
		}
	}
	return worst
}
