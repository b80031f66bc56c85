package metric

import (
	"slices"
	"sync/atomic"
	"time"

	dto "github.com/prometheus/client_model/go"
)

var boundSeconds = [...]float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// Histogram counts durations from any goroutine. The zero value is empty.
type Histogram struct {
	buckets   [len(boundSeconds) + 1]atomic.Uint64
	sumMicros atomic.Int64
}

// ObserveSince counts the time that has passed since began.
func (h *Histogram) ObserveSince(began time.Time) {
	d := time.Since(began)
	i, _ := slices.BinarySearch(boundSeconds[:], d.Seconds())
	h.buckets[i].Add(1)
	h.sumMicros.Add(d.Microseconds())
}

// AddHistogram adds a series in seconds, which the set must not have yet.
func (s *Set) AddHistogram(name, help string, h *Histogram, labels ...string) {
	var count uint64
	out := &dto.Histogram{SampleCount: &count, SampleSum: new(float64(h.sumMicros.Load()) / 1e6)}
	for i := range h.buckets {
		if count += h.buckets[i].Load(); i < len(boundSeconds) {
			out.Bucket = append(out.Bucket, &dto.Bucket{UpperBound: new(boundSeconds[i]), CumulativeCount: new(count)})
		}
	}
	s.series(name, help, dto.MetricType_HISTOGRAM, labels).Histogram = out
}
