package proxy

import (
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"skein/manager/api/metric"
	"skein/manager/api/route"
)

// totals count what clients got from a route on this node. Unlike traffic, they count a retried request once and are never reset.
type totals struct {
	byClass  [5]atomic.Uint64 // 1xx to 5xx
	shed     atomic.Uint64
	bytes    atomic.Int64
	duration metric.Histogram
}

// totalsOf returns the totals of a route that the service has, else new ones.
func (s *service) totalsOf(r route.Route) *totals {
	for _, to := range s.targets {
		if to.Same(r) {
			return to.totals
		}
	}
	return &totals{}
}

func (t *totals) count(r *response, began time.Time) {
	t.byClass[min(max(r.status/100, 1), len(t.byClass))-1].Add(1)
	t.bytes.Add(r.bytes)
	if r.status != http.StatusSwitchingProtocols {
		t.duration.ObserveSince(began)
	}
}

// Collect adds the metrics of each route.
func (p *Proxy) Collect(set *metric.Set) {
	set.Add("skein_proxy_open_requests", "Requests to routes that this node is answering, WebSockets included.", float64(p.open.Load()))
	for _, s := range p.table.Load().services {
		if s.LearnsLimit || slices.ContainsFunc(s.Routes, func(r route.Route) bool { return r.MaxConcurrency > 0 }) {
			queued, _ := s.traffic.queue.Len()
			set.Add("skein_proxy_queued_requests", "Requests that wait on this node for a task with room.", float64(queued), "service", s.record.Name)
		}
		for _, to := range s.targets {
			labels := []string{"route", to.String(), "service", s.record.Name}
			for i := range to.totals.byClass {
				set.Add("skein_route_requests_total", "Requests that this node answered, by class of status.", float64(to.totals.byClass[i].Load()), append(labels, "code", strconv.Itoa(i+1)+"xx")...)
			}
			if s.LearnsLimit || to.MaxConcurrency > 0 {
				set.Add("skein_route_shed_requests_total", "Requests that got 503 because the service was overloaded.", float64(to.totals.shed.Load()), labels...)
			}
			set.Add("skein_route_response_bytes_total", "Bytes of response bodies.", float64(to.totals.bytes.Load()), labels...)
			ready := to.rotation.Load()
			set.Add("skein_route_backends", "Tasks that take requests.", float64(len(ready.rest.backends)+len(ready.canary.backends)), labels...)
			set.AddHistogram("skein_route_request_duration_seconds", "Time to the end of the response, without WebSockets.", &to.totals.duration, labels...)
		}
	}
}
