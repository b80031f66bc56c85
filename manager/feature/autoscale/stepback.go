package autoscale

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/demand"
	"skein/manager/store"
)

// This file finds steps up that have brought no more responses. Each replica of a limited route adds places. If all of them wait for
// the same workers or database, the queue moves into the app, where requests grow too old for their visitors.

const (
	// trialTime is for how long added replicas serve after their warm-up before they are judged.
	trialTime = 20 * time.Second
	// baselineLife is for how long after the warm-up a step can be taken back. Later, requests may be of another kind.
	baselineLife = 5 * time.Minute
	// solidObservations outweigh the first moments of a spike, in which pages have begun and few have ended.
	solidObservations = 30
)

// trial is what the leader remembers of the latest steps up.
type trial struct {
	readings  []reading  // of the last trialTime, without a gap in the data
	baselines []baseline // the fewest replicas first
	ceiling   *ceiling   // nil: there is none

	pausedAt  time.Time     // when a probe last ended in vain
	pause     time.Duration // for how long after that no ceiling begins
	retryEnds time.Time     // until then, a new ceiling needs no probe
}

// baseline is what a service completed before a step up.
type baseline struct {
	throughput
	replicas int
	at       time.Time
	wasFull  bool // requests queued; otherwise the replicas could have done more
	isFinal  bool // added replicas run
}

// hasTrials is false under a learned limit. That moves by itself, and also begins for a slow outside API. So a probe would prove nothing,
// and would take a third of the replicas from an overloaded service.
func (s *scaler) hasTrials() bool {
	return s.traffic.Total.LimitedArrivals > 0 && demand.HasWrittenLimit(s.labels)
}

func (t *trial) stepUpFrom(replicas int, now time.Time) {
	t.baselines = append(t.baselines, baseline{replicas: replicas, at: now})
}

// followTrial takes the reading of a round, and sets, tests, corrects or ends the ceiling. It returns the verdict of a failed probe.
func (s *scaler) followTrial(tx store.ReadTx, o *observation, have int) (verdict string) {
	t := &s.trial
	t.baselines = slices.DeleteFunc(t.baselines, func(b baseline) bool {
		return b.replicas >= have || o.now.Sub(b.at) > s.Warmup+baselineLife
	})
	if len(t.baselines) == 0 {
		t.pause = 0
	}

	if t.ceiling != nil && t.ceiling.hasEnded(tx, o) {
		// The overload that a probe has explained still lasts. To probe each try again would only overload the app for longer.
		if t.ceiling.hasExpired(o.now) && mostlyQueued(t.readings) {
			t.retryEnds = o.now.Add(s.Warmup + retryTime)
		}
		t.endCeiling(o.now)
	}

	if s.traffic.Complete && s.hasTrials() {
		t.add(s.readings[len(s.readings)-1])
	} else {
		t.readings = nil
	}

	hasReadings := len(t.readings) > 0 && o.now.Sub(t.readings[0].at) >= trialTime
	if !hasReadings || o.frozen || o.updating {
		// A probe compares two spans in a row, so it cannot be resumed later.
		if t.ceiling != nil && !t.ceiling.isConfirmed() {
			t.endCeiling(o.now)
		}
		return ""
	}

	if t.ceiling == nil && o.now.Sub(t.pausedAt) >= t.pause {
		t.ceiling = t.judge(s.provenReplicas(o))
		if t.ceiling != nil {
			t.ceiling.surroundings = surroundingsOf(tx, o.svc)
		}
	}

	switch {
	case t.ceiling == nil:
	case t.ceiling.isConfirmed():
		t.ceiling = t.ceiling.corrected(t.readings)
	case o.now.Before(t.retryEnds):
		t.confirmCeiling(o.now)
	default:
		return t.followProbe(o)
	}
	return ""
}

// provenReplicas counts the tasks that have served for trialTime after their warm-up.
func (s *scaler) provenReplicas(o *observation) (proven int) {
	for _, task := range o.running {
		if task.age >= s.Warmup+trialTime {
			proven++
		}
	}
	return proven
}

func (t *trial) add(latest reading) {
	t.readings = append(t.readings, latest)
	for len(t.readings) > 1 && latest.at.Sub(t.readings[1].at) >= trialTime {
		t.readings = t.readings[1:]
	}

	// A step comes within seconds of a spike, so the time in which the added replicas start is most of what can be measured.
	for i := range t.baselines {
		if b := &t.baselines[i]; !b.isFinal && int(latest.running) > b.replicas {
			b.measure(t.readings)
		}
	}
}

// measure takes readings of which only the last has seen added replicas.
func (b *baseline) measure(readings []reading) {
	b.isFinal = true
	last := len(readings) - 2
	if last < 0 {
		return
	}
	b.wasFull = readings[last].queued > 0

	// The time before the spike, or with fewer replicas, would make any later rate look like a gain.
	isAlike := func(r reading) bool { return r.running == readings[last].running && (r.queued > 0 || !b.wasFull) }
	first := last
	for first > 0 && isAlike(readings[first-1]) {
		first--
	}

	// Where rounds are scarce, the one in which the replicas were added counts too. They can have done little in it.
	if last-first < 2 {
		last++
	}
	b.throughput = between(readings[first], readings[last])
}

// judge returns a ceiling if the replicas that have served for trialTime do no better than fewer did.
func (t *trial) judge(proven int) *ceiling {
	latest := t.readings[len(t.readings)-1]
	current := between(t.readings[0], latest)

	// Multiplied places can swallow the queue. The overload then shows as a growing backlog, or as visitors who leave.
	fallsBehind := demand.Multiple(current.Counters, 0) > tolerance || 20*current.GaveUp > current.Requests
	if !queueStood(t.readings) && !fallsBehind {
		return nil
	}

	growthSince := func(b baseline) float64 { return float64(proven) / float64(b.replicas) }
	found := slices.IndexFunc(t.baselines, func(b baseline) bool {
		return b.replicas < proven && compare(b.throughput, current).showsNoUse(growthSince(b))
	})
	if found < 0 {
		return nil
	}
	evidence := t.baselines[found]

	// Earlier steps may have come too fast to be measured. They go too, and the ceiling is corrected if they were of use.
	replicas := evidence.replicas
	for _, b := range slices.Backward(t.baselines[:found]) {
		isUnmeasured := b.wasFull && b.observations() < solidObservations
		if !isUnmeasured && (b.Completed == 0 || compare(b.throughput, current).hasRisen(growthSince(b))) {
			break
		}
		replicas = b.replicas
	}

	const text = "more replicas did not help: %.1f responses/s with %.0f, and %.1f with %d"
	return &ceiling{
		replicas:  replicas,
		since:     latest.at,
		reason:    fmt.Sprintf(text, current.perSecond(), latest.running, evidence.perSecond(), evidence.replicas),
		tried:     int(latest.running),
		withMore:  current,
		withFewer: evidence.throughput,
	}
}

func queueStood(readings []reading) bool {
	return !slices.ContainsFunc(readings, func(r reading) bool { return r.queued == 0 })
}
