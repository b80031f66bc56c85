package learned

import (
	"math"
	"time"
)

const (
	// An arrival's weight decays to 1/e within these times.
	recentMemory = 10 * time.Second
	usualMemory  = 5 * time.Minute

	// spikeFactor times the usual rate is a spike.
	spikeFactor = 1.5
)

// arrivals are two decaying counts of page loads: of the last seconds, and of the last minutes.
type arrivals struct {
	since, last   time.Time
	recent, usual float64 // as of last
}

func (a *arrivals) add(now time.Time) {
	// Callers read the clock before they get the lock, so they may come out of order.
	if pause := now.Sub(a.last); pause > 0 {
		a.recent *= decay(pause, recentMemory)
		a.usual *= decay(pause, usualMemory)
		a.last = now
	}

	a.recent++
	a.usual++
}

func (a *arrivals) isSpike() bool {
	return a.rate(a.recent, recentMemory) > spikeFactor*a.rate(a.usual, usualMemory)
}

// rate allows for a count that is younger than its memory. Otherwise steady traffic would be a spike for minutes after a node's start.
func (a *arrivals) rate(count float64, memory time.Duration) float64 {
	filled := 1 - decay(a.last.Sub(a.since), memory)
	return count / (memory.Seconds() * filled)
}

func decay(elapsed, memory time.Duration) float64 {
	return math.Exp(-float64(elapsed) / float64(memory))
}
