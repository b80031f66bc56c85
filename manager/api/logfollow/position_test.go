package logfollow

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Lines share times, the clock steps back, and reads are cut anywhere, also while they pass over delivered lines.
func TestCutsAtAnyLine(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		log := []time.Time{time.Unix(1000, 0)}
		for i := range 60 {
			step := []time.Duration{0, 0, 0, 1, 2, 3, -4}[random.IntN(7)]
			log = append(log, log[i].Add(step))
		}

		var position Position
		for next := 0; next < len(log); {
			since := position.Time().Add(-time.Duration(random.IntN(3)))
			position.Resume(since)
			first := slices.IndexFunc(log, func(at time.Time) bool { return !at.Before(since) })
			cut := min(len(log), random.IntN(next+8))

			for i := first; i < cut; i++ {
				isNew, gap := position.Accept(log[i])
				if gap || isNew != (i == next) {
					t.Fatalf("seed %d: line %d, with %d delivered: new %v, gap %v", seed, i, next, isNew, gap)
				}
				if isNew {
					next++
				}
			}
		}
	}
}
