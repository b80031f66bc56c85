package autoscale

import (
	"fmt"
	"math"
	"time"
)

// This file tests a new ceiling before it takes full effect. Its evidence is a baseline from the past, and an outside API that has
// slowed down since then looks just like a shared bottleneck. Only removing some replicas now tells the two apart.

const (
	// probeTime is for how long a probe runs with fewer replicas.
	probeTime = settleTime + trialTime
	// maxMeasuringTime is for how long a ceiling may stop a service's growth while it waits for a steady measurement.
	maxMeasuringTime = time.Minute
	// toleratedLoss is the share of the removed replicas' responses that may go with them. It is below a half, because a probe that
	// noise has failed is repeated, and one that noise has passed is not.
	toleratedLoss = 0.4
	// firstPause follows a probe that has confirmed nothing. It doubles each time, so a baseline lives to see about three probes.
	firstPause = time.Minute
	// retryTime is for how long after the warm-up a new ceiling counts as the return of one that has expired.
	retryTime = 2 * time.Minute
)

// stage is how far a ceiling has been tested.
type stage int

const (
	// measuring keeps the number until it is known what all replicas complete. If that is known already, it takes no time.
	measuring stage = iota
	// probing removes up to a third of the replicas.
	probing
	// confirmed removes all replicas that the trial has found useless.
	confirmed
)

// isConfirmed is false for a nil ceiling.
func (c *ceiling) isConfirmed() bool { return c != nil && c.stage == confirmed }

// probeReplicas returns how many replicas stay during the probe. Of two, one has to go.
func (c *ceiling) probeReplicas() int {
	removed := max(1, c.tried/3)
	return max(c.replicas, c.tried-removed)
}

// followProbe takes an unconfirmed ceiling to its next stage, or ends it. It returns the reason if removed replicas have proved useful.
func (t *trial) followProbe(o *observation) (verdict string) {
	c := t.ceiling
	first := t.readings[0]
	last := t.readings[len(t.readings)-1]
	current := between(first, last)
	elapsed := o.now.Sub(c.since)

	// Responses follow the number of replicas only while all their places are in use.
	isFull := mostlyQueued(t.readings)

	if c.stage == measuring {
		// Tasks that fit on no node would be awaited for ever.
		awaitsTasks := o.starting && elapsed < probeTime
		isSteady := first.running == last.running && !awaitsTasks

		switch {
		case isFull && isSteady:
			c.stage = probing
			c.since = o.now
			c.tried = int(last.running)
			c.withMore = current
		case elapsed >= maxMeasuringTime:
			t.endCeiling(o.now)
			t.beginPause(o.now)
		}
		return ""
	}

	// The service's min or another target may have kept every replica.
	hasTested := isFull && int(last.running) < c.tried

	switch {
	case elapsed < probeTime:
	case !hasTested || c.hasRecovered(current):
		t.endCeiling(o.now)
	case c.responsesFell(current, last.running):
		t.endCeiling(o.now)

		const text = "responses fell with fewer replicas: %.1f/s with %.0f, and %.1f with %d"
		return fmt.Sprintf(text, current.perSecond(), last.running, c.withMore.perSecond(), c.tried)
	default:
		t.confirmCeiling(o.now)
	}
	return ""
}

func (t *trial) confirmCeiling(now time.Time) {
	t.ceiling.stage = confirmed
	t.ceiling.since = now
	t.baselines = nil // The next try is judged by its own.
	t.retryEnds = time.Time{}
}

// endCeiling keeps the baselines, because noise can fail a probe, and the app would then be overloaded for good.
func (t *trial) endCeiling(now time.Time) {
	if t.ceiling.stage == probing {
		t.beginPause(now)
	}
	t.ceiling = nil
}

// beginPause keeps the same baselines from bringing a ceiling back in the next round.
func (t *trial) beginPause(now time.Time) {
	t.pausedAt = now
	t.pause = max(firstPause, 2*t.pause)
}

// mostlyQueued forgives the moments in which a wave of pages has emptied the queue.
func mostlyQueued(readings []reading) bool {
	queued := 0
	for _, r := range readings {
		if r.queued > 0 {
			queued++
		}
	}
	return 2*queued > len(readings)
}

// responsesFell reports whether the removed replicas are missed. A slowdown that is still going on looks the same, and keeps them.
func (c *ceiling) responsesFell(current throughput, running float64) bool {
	if current.Completed == 0 {
		return true
	}

	// Visitors who leave while the app works on their page request none of its assets, so responses fall although the app is as busy as
	// before. That is the collapse which a step back ends, and more replicas would serve nobody either.
	if 2*current.GaveUp > current.Completed {
		return false
	}

	lossIfUseful := math.Log(float64(c.tried) / running)
	return compare(current, c.withMore).gain > toleratedLoss*lossIfUseful
}
