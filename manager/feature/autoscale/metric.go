package autoscale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"skein/manager/api/load"
	"skein/runtime/textfile"
)

const (
	metricInterval = 3 * interval
	maxMetricBytes = 1 << 20
	maxMetric      = 1e18
)

type metricResult struct {
	value float64
	err   error
}

// metricPoll has the last result of asking a URL. No round waits for the next one.
type metricPoll struct {
	metricResult
	asked   time.Time
	pending chan metricResult
}

var errNotAnsweredYet = errors.New("the metric's URL has not answered yet")

func (a *autoscaler) metricError(serviceID string) error {
	all := a.metricErrors.Load()
	if all == nil || errors.Is((*all)[serviceID], errNotAnsweredYet) {
		return nil
	}
	return (*all)[serviceID]
}

func (t *term) pollMetric(ctx context.Context, s *scaler, now time.Time) {
	p := &s.metric
	select {
	case p.metricResult = <-p.pending:
		p.pending = nil
	default:
	}
	if s.Metric.URL == "" || p.pending != nil || now.Sub(p.asked) < metricInterval {
		return
	}
	if p.asked.IsZero() {
		p.err = errNotAnsweredYet
	}
	result := make(chan metricResult, 1)
	p.asked, p.pending = now, result
	t.background.Go(func() {
		value, err := fetchMetric(ctx, t.client, s.Metric)
		result <- metricResult{value, err}
	})
}

func fetchMetric(ctx context.Context, client *http.Client, m load.Metric) (float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.URL, nil)
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, fmt.Errorf("ask the metric's URL: %w", errors.Unwrap(err)) // a long URL would push the cause out of sight
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the metric's URL answers with status %d", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxMetricBytes+1))
	switch {
	case err != nil:
		return 0, fmt.Errorf("read the metric: %w", err)
	case len(body) > maxMetricBytes:
		return 0, fmt.Errorf("the metric's answer has more than %d bytes", maxMetricBytes)
	}
	return parseMetric(body, m.Field)
}

// parseMetric finds the number in an answer. Its errors quote nothing of that, since readers of the service see them.
func parseMetric(body []byte, field string) (float64, error) {
	var v any
	if json.Unmarshal(textfile.Decode(body), &v) != nil {
		return 0, errors.New("the metric's answer is neither a number nor JSON in UTF-8")
	}
	for key := range strings.FieldsFuncSeq(field, func(r rune) bool { return r == '.' }) {
		object, _ := v.(map[string]any)
		list, _ := v.([]any)
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(list) {
			v = list[i]
		} else if v = object[key]; v == nil {
			return 0, fmt.Errorf("the metric's answer has no field %.100q: check the label %s.metric.field", key, load.LabelAutoscale)
		}
	}
	if n, err := strconv.ParseFloat(fmt.Sprint(v), 64); err == nil && n >= 0 && n <= maxMetric { // Prometheus gives numbers as strings
		return n, nil
	}
	return 0, fmt.Errorf("the metric is no number from 0 to %g: the label %s.metric.field says where it is in the answer", maxMetric, load.LabelAutoscale)
}
