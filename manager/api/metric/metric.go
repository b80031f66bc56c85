// Package metric collects the samples of one scrape. There is no registry: each part reports the objects that it has at that moment, so a
// series ends with its object.
package metric

import (
	"maps"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// Set is the samples of one scrape, and a prometheus.Gatherer. It is for one goroutine.
type Set struct {
	families map[string]*dto.MetricFamily
	values   map[string]*float64 // by name and labels
}

// NewSet returns an empty set.
func NewSet() *Set {
	return &Set{families: map[string]*dto.MetricFamily{}, values: map[string]*float64{}}
}

// Add adds value to a series: a counter if the name ends in _total, else a gauge. Labels are pairs of name and value.
func (s *Set) Add(name, help string, value float64, labels ...string) {
	key := name + "\xff" + strings.Join(labels, "\xff")
	if sum := s.values[key]; sum != nil {
		*sum += value
		return
	}
	s.values[key] = &value
	if strings.HasSuffix(name, "_total") {
		s.series(name, help, dto.MetricType_COUNTER, labels).Counter = &dto.Counter{Value: &value}
	} else {
		s.series(name, help, dto.MetricType_GAUGE, labels).Gauge = &dto.Gauge{Value: &value}
	}
}

func (s *Set) series(name, help string, kind dto.MetricType, labels []string) *dto.Metric {
	if s.families[name] == nil {
		s.families[name] = &dto.MetricFamily{Name: new(name), Help: new(help), Type: new(kind)}
	}
	m := &dto.Metric{}
	for pair := range slices.Chunk(labels, 2) {
		if pair[1] != "" { // to Prometheus an empty label is none
			m.Label = append(m.Label, &dto.LabelPair{Name: new(pair[0]), Value: new(strings.ToValidUTF8(pair[1], "?"))})
		}
	}
	s.families[name].Metric = append(s.families[name].Metric, m)
	return m
}

// Gather returns the metrics in no order. It never fails.
func (s *Set) Gather() ([]*dto.MetricFamily, error) {
	return slices.Collect(maps.Values(s.families)), nil
}

// Bool is 1 for true and 0 for false.
func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
