package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/api/route"
	"skein/runtime/instant"
)

// keptApart is the age up to which a rule may look at single samples.
const keptApart = 2 * time.Minute

// Sample is what both versions answered between two readings.
type Sample struct {
	At       time.Time
	Old, New route.Counters
	// merged says that it is the sum of many aged samples, and so no single burst.
	merged bool
}

// Samples are in the order of time.
type Samples []Sample

// Series turns the proxies' growing counters into samples.
type Series struct {
	Samples Samples
	counted map[uint64]route.Counters // at the last reading; nil before the first

	overload overload
}

// Read adds what the proxies have counted for the old and the new version since the last call.
func (s *Series) Read(traffic route.Traffic, old, next Version, now time.Time) {
	if s.counted == nil {
		s.overload.old.beginWith(Lately(traffic, old.Revisions), spanOfLately(traffic, now), old.Tasks, now)
	} else {
		counted := Sample{At: now, Old: countedSince(s.counted, traffic, old.Revisions), New: countedSince(s.counted, traffic, next.Revisions)}
		s.add(s.overload.judge(counted, traffic, old, next))
	}

	s.counted = map[uint64]route.Counters{}
	maps.Copy(s.counted, traffic.Revisions)
}

func (s *Series) add(sample Sample) {
	if sample.Old == (route.Counters{}) && sample.New == (route.Counters{}) {
		return
	}
	s.Samples = append(s.Samples, sample)
	// A canary may last for days. Its first samples stay apart, since they may be those of a cold start.
	first := len(s.Samples.until(s.Samples[0].At.Add(keptApart)))
	if aged := s.Samples[first:].until(sample.At.Add(-keptApart)); len(aged) > 1 {
		total := aged.sum()
		total.At = aged[0].At // so that no part of it counts as later than it was
		total.merged = true
		s.Samples = slices.Replace(s.Samples, first, first+len(aged), total)
	}
}

func countedSince(earlier map[uint64]route.Counters, traffic route.Traffic, revisions []uint64) route.Counters {
	var total route.Counters
	for _, revision := range revisions {
		total = total.Add(traffic.Revisions[revision].Sub(earlier[revision]))
	}
	return total
}

// Lately returns what the given revisions have answered in the last seconds, or on a quiet site in the last requests.
func Lately(traffic route.Traffic, revisions []uint64) route.Counters {
	return countedSince(traffic.Earlier, traffic, revisions)
}

func spanOfLately(traffic route.Traffic, now time.Time) time.Duration {
	return max(now.Sub(instant.Latest(traffic.EarlierAt, traffic.Since)), 2*route.ReportBusy)
}

func (all Samples) sum() Sample {
	var total Sample
	for _, s := range all {
		total.Old = total.Old.Add(s.Old)
		total.New = total.New.Add(s.New)
	}
	return total
}

func (all Samples) until(t time.Time) Samples {
	n, _ := slices.BinarySearchFunc(all, t.Add(time.Nanosecond), func(s Sample, t time.Time) int { return s.At.Compare(t) })
	return all[:n]
}

func (all Samples) after(t time.Time) Samples { return all[len(all.until(t)):] }

// latest returns the fewest last samples that have a number of requests to the new version, and two reports of each proxy.
func (all Samples) latest(requests uint64) Samples {
	var seen uint64
	last := all.lastTime(func(c route.Counters) bool { return c.Requests > 0 })
	for i, s := range slices.Backward(all) {
		if seen >= requests && last.Sub(s.At) >= 2*route.ReportBusy {
			return all[i+1:]
		}
		seen += s.New.Requests
	}
	return all
}

// lastTime returns when the answers of the new version last met a condition; zero if they never have.
func (all Samples) lastTime(meets func(route.Counters) bool) time.Time {
	for _, s := range slices.Backward(all) {
		if meets(s.New) {
			return s.At
		}
	}
	return time.Time{}
}
