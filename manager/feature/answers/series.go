package answers

import (
	"maps"
	"math"
	"slices"

	"skein/manager/api/route"
)

// Series collects the samples of one comparison, and excuses the failures that their circumstances explain.
type Series struct {
	Samples []Sample
	// Literal counts as max-errors is documented to: a cold start is no excuse, and a client that leaves is no error.
	Literal bool

	counted map[uint64]route.Counters // at the last reading; nil before the first
}

// Read adds what the proxies have counted for the old and the new revisions since the last call.
func (s *Series) Read(traffic route.Traffic, old, next []uint64, c Circumstances) {
	count := func(revisions []uint64) Count {
		counters := countedSince(s.counted, traffic, revisions)
		if s.Literal {
			counters.Statuses = route.Statuses{}
		}
		return CountOf(counters)
	}
	if s.counted != nil {
		s.Add(count(old), count(next), c)
	}
	s.counted = map[uint64]route.Counters{}
	maps.Copy(s.counted, traffic.Revisions)
}

// Add adds answers. Without any it still takes note of a node's fault, which is known only after the failures that it has caused.
func (s *Series) Add(old, next Count, c Circumstances) {
	for i, earlier := range s.Samples {
		if c.nodeExplains(earlier.At) {
			s.Samples[i] = Sample{At: earlier.At, Excused: earlier.Excused.plus(earlier.New)}
		}
	}
	if old.Requests+next.Requests == 0 {
		return
	}
	sample := Sample{At: c.Now, Old: old, New: next}
	switch {
	case c.Disturbed():
		// The old version's failures are left out too. They would hide a new version that goes on failing afterwards.
		sample = Sample{At: c.Now, Excused: next}
	case c.Cold > 0 && !s.Literal:
		sample.New = beyondColdStart(next, c.Cold)
		sample.Excused = next.minus(sample.New)
	}
	s.Samples = append(s.Samples, sample)
	// A canary may last for days, so samples that no rule looks at one by one any more are merged.
	if aged := countUntil(s.Samples, c.Now.Add(-2*window)); aged > 2 {
		s.Samples = slices.Replace(s.Samples, 0, aged, halves(sum(s.Samples[:aged]))...)
	}
}

// halves spreads a merged sample over two moments, so that it does not pass for a single burst.
func halves(merged Sample) []Sample {
	first := Sample{At: merged.At.Add(-window), Old: merged.Old, New: Count{merged.New.Requests / 2, merged.New.Failed / 2}}
	second := Sample{At: merged.At, New: merged.New.minus(first.New), Excused: merged.Excused}
	return []Sample{first, second}
}

// beyondColdStart returns the failures that must have been those of warm tasks. Proxies count by revision and not by task, so that is
// only known when all requests have failed.
func beyondColdStart(c Count, cold float64) Count {
	if c.Failed < c.Requests || c.Requests < Enough {
		return Count{}
	}
	warm := uint64(math.Floor(float64(c.Requests) * (1 - cold)))
	return Count{warm, warm}
}
