package metrics

import (
	"slices"
	"time"

	"skein/manager/api/series"
)

const retention = 6 * time.Hour

// point has the time that its rates are means of.
type point struct {
	series.Point
	span time.Duration
}

// resolution is the period of which one point is kept.
func resolution(age time.Duration) time.Duration {
	switch {
	case age > time.Hour:
		return 15 * time.Minute
	case age > 5*time.Minute:
		return time.Minute
	}
	return 0
}

// extend returns a copy of points that ends with p, and has older ones merged or dropped.
func extend(points []point, p point) []point {
	out := make([]point, 0, len(points)+1)
	for _, q := range points {
		age, last := p.Time.Sub(q.Time), len(out)-1
		switch period := resolution(age); {
		case age > retention, age < 0: // the clock of a former leader may have been ahead
		case last >= 0 && out[last].Time.Truncate(period).Equal(q.Time.Truncate(period)):
			out[last] = merge(out[last], q)
		default:
			out = append(out, q)
		}
	}
	return append(out, p)
}

// merge makes one point of a and the later b: the mean of rates, the peak of memory and latency, and the low of available memory.
// Sizes, counts and reservations are those of b.
func merge(a, b point) point {
	b.span += a.span
	share := float64(a.span) / float64(max(b.span, 1))
	b.CPUs += (a.CPUs - b.CPUs) * share
	b.RequestsPerSecond += (a.RequestsPerSecond - b.RequestsPerSecond) * share
	b.ErrorsPerSecond += (a.ErrorsPerSecond - b.ErrorsPerSecond) * share
	b.MemoryBytes, b.P95Seconds = max(a.MemoryBytes, b.MemoryBytes), max(a.P95Seconds, b.P95Seconds)

	// 0 is no low: the node did not answer.
	if a.AvailableMemoryBytes > 0 && (b.AvailableMemoryBytes == 0 || a.AvailableMemoryBytes < b.AvailableMemoryBytes) {
		b.AvailableMemoryBytes = a.AvailableMemoryBytes
	}
	return b
}

// window returns the points from a time on, merged to at most limit.
func window(points []point, from time.Time, limit int) []series.Point {
	first, _ := slices.BinarySearchFunc(points, from, func(p point, t time.Time) int { return p.Time.Compare(t) })
	points = points[first:]
	out := []series.Point{}
	for group := range slices.Chunk(points, max(1, (len(points)+limit-1)/limit)) {
		p := group[0]
		for _, q := range group[1:] {
			p = merge(p, q)
		}
		out = append(out, p.Point)
	}
	return out
}
