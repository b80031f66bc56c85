package autoscale

import (
	"fmt"
	"maps"
	"math"
	"time"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/demand"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

// This file keeps a service at the number to which it has stepped back, until there is a reason to try again.

const (
	ceilingTime = 5 * time.Minute
	// settleTime lets the app work off the requests of the replicas that were removed.
	settleTime = 10 * time.Second
	// recoveryFactor times the earlier responses show that the bottleneck has gone.
	recoveryFactor = 1.5
)

// ceiling is the most replicas that limited routes may ask for.
type ceiling struct {
	replicas     int // once it is confirmed
	stage        stage
	since        time.Time // in this stage
	reason       string    // once it is confirmed
	surroundings surroundings

	tried               int // the replicas of withMore
	withMore, withFewer throughput
}

// limit applies a ceiling, which may be nil, to what the signals want.
func (c *ceiling) limit(o *observation, signals []signal, have, want int, reason string) (int, string) {
	if c == nil {
		return want, reason
	}

	allowed, why := c.inForce(have, o.now)

	// The trial says nothing about other targets, or about routes without a limit.
	for _, sig := range signals {
		if sig.isOfRoutes {
			allowed = max(allowed, roundUp(sig.unlimited))
		} else {
			allowed = max(allowed, roundUp(sig.least), min(roundUp(sig.most), have))
		}
	}

	// They keep what they have needed, or replicas would follow each of their dips without a cooldown.
	isSettled := o.now.Sub(c.since) > trialTime && have < c.tried
	if o.updating || isSettled {
		allowed = max(allowed, have)
	}
	if want <= allowed {
		return want, reason
	}
	return allowed, why + "; " + reason
}

// inForce returns the replicas that the present stage allows, and why.
func (c *ceiling) inForce(have int, now time.Time) (int, string) {
	switch c.stage {
	case measuring:
		return have, "measuring whether the added replicas help"
	case probing:
		const text = "testing whether fewer replicas do as well as %d, which gave %.1f responses/s"
		return c.probeReplicas(), fmt.Sprintf(text, c.tried, c.withMore.perSecond())
	default:
		left := c.since.Add(ceilingTime).Sub(now).Round(time.Second)
		return c.replicas, fmt.Sprintf("%s; next try in %v", c.reason, left)
	}
}

// corrected checks a ceiling against what the service completes under it. It returns nil if the ceiling has proved wrong.
func (c *ceiling) corrected(readings []reading) *ceiling {
	first := readings[0]
	last := readings[len(readings)-1]
	isSteady := first.at.Sub(c.since) >= settleTime && first.running == last.running && int(last.running) >= c.replicas
	if !isSteady || !queueStood(readings) {
		return c
	}

	current := between(first, last)
	if c.hasRecovered(current) {
		return nil
	}

	// This is asked in every round, so the margin is wide.
	more := compare(current, c.withMore)
	if more.gain > max(math.Log(tolerance), 3*more.noise) {
		c.replicas = roundUp(last.running * math.Exp(more.gain))
	}
	if c.replicas >= c.tried {
		return nil
	}
	return c
}

// hasRecovered reports whether the bottleneck has gone.
func (c *ceiling) hasRecovered(current throughput) bool {
	exceeds := func(earlier throughput) bool {
		then := compare(current, earlier)
		return -then.gain > math.Log(recoveryFactor)+2*then.noise
	}
	return exceeds(c.withFewer) && exceeds(c.withMore)
}

func (c *ceiling) hasEnded(tx store.ReadTx, o *observation) bool {
	return c.hasExpired(o.now) || surroundingsOf(tx, o.svc).differFrom(c.surroundings)
}

func (c *ceiling) hasExpired(now time.Time) bool { return now.Sub(c.since) >= ceilingTime }

// surroundings are what may remove a bottleneck by changing. The maps are by id.
type surroundings struct {
	usableNodes map[string]bool
	revisions   map[string]uint64 // of the stack's services
	replicas    map[string]int
}

func surroundingsOf(tx store.ReadTx, svc *store.Service) surroundings {
	found := surroundings{usableNodes: map[string]bool{}, revisions: map[string]uint64{}, replicas: map[string]int{}}
	for _, node := range tx.Nodes() {
		found.usableNodes[node.Id] = node.Status.GetState() == "ready" && node.Availability == "active"
	}

	for _, other := range tx.Services() {
		if other.Spec.Labels[api.StackLabel] != svc.Spec.Labels[api.StackLabel] || oneoff.Is(other.Spec) {
			continue
		}
		found.revisions[other.Id] = other.Revision

		// Two limited services before one database would end each other's ceilings with every try. One with a learned limit makes no tries.
		if other.Id != svc.Id && !demand.HasWrittenLimit(other.Spec.Labels) {
			found.replicas[other.Id] = adjusted.Replicas(tx, other)
		}
	}
	return found
}

// differFrom ignores replicas that were removed by autoscaling, which frees no bottleneck.
func (s surroundings) differFrom(earlier surroundings) bool {
	noneHasGrown := maps.EqualFunc(s.replicas, earlier.replicas, func(now, then int) bool { return now <= then })
	return !noneHasGrown || !maps.Equal(s.usableNodes, earlier.usableNodes) || !maps.Equal(s.revisions, earlier.revisions)
}
