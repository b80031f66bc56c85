package load

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/api/schedule"
)

// LabelAutoscale is the group of labels that ParseAutoscale reads.
const LabelAutoscale = "skein.autoscale"

const (
	maxReplicas = 10_000
	maxWindows  = 32
	day         = 24 * time.Hour
)

// Autoscale says how a service's replicas follow its load. A target of 0 is not set.
type Autoscale struct {
	Min, Max    int
	CPU, Memory Target        // CPUs and bytes for each replica
	Requests    float64       // a second, for each replica
	Concurrency float64       // requests in flight, for each replica
	Latency     time.Duration // of the 95th percentile
	Metric      Metric
	Cooldown    time.Duration // fewer replicas must have been enough for so long
	Warmup      time.Duration // what a task uses counts once it has run for so long
	Schedule    []Window
}

// Target is an amount of a resource, or a share of what the spec gives a task.
type Target struct {
	Value   float64
	Percent bool
}

// Of returns the amount, given what a share refers to.
func (t Target) Of(whole float64) float64 {
	if t.Percent {
		return whole * t.Value / 100
	}
	return t.Value
}

// Metric is a number from outside, such as the length of a queue.
type Metric struct {
	URL    string
	Field  string  // path in a JSON answer, with dots; empty: the answer is the number
	Target float64 // for each replica
}

// Window narrows the bounds for a while after each time of a cron expression.
type Window struct {
	Cron     string
	Start    schedule.Schedule
	For      time.Duration
	Min, Max int
}

// ParseAutoscale reads a service's labels. Its error names the label at fault.
func ParseAutoscale(labels map[string]string) (Autoscale, error) {
	r := newReader(LabelAutoscale, labels)
	a := Autoscale{
		Min: r.count("min", 1, 0, maxReplicas), Max: r.count("max", 0, 1, maxReplicas),
		CPU: r.target("cpu", cpus), Memory: r.target("memory", bytes),
		Requests: r.amount("requests", plain), Concurrency: r.amount("concurrency", plain), Latency: r.duration("latency", 0, time.Millisecond, time.Hour),
		Metric:   Metric{URL: r.text("metric.url"), Field: r.text("metric.field"), Target: r.amount("metric.target", plain)},
		Cooldown: r.duration("cooldown", 5*time.Minute, 5*time.Second, day), Warmup: r.duration("warmup", 10*time.Second, 0, time.Hour),
	}
	a.Schedule = r.windows(a.Min, cmp.Or(a.Max, maxReplicas))
	r.refuseRest()
	r.require(a.Max > 0, "label %s.max is missing: say how many replicas there may be", r.group)
	r.require(a.Min <= a.Max, "label %s.min=%d is above max=%d", r.group, a.Min, a.Max)
	if a.Metric != (Metric{}) {
		u, err := url.Parse(a.Metric.URL)
		r.require(err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https"), "label %s.metric.url: want an address that begins with http:// or https://", r.group)
		r.require(err != nil || u.User == nil, "label %s.metric.url holds a login, which everyone who may read the service would see: remove it", r.group)
		r.require(a.Metric.Target > 0, "label %s.metric.target is missing: say how much of the metric one replica handles", r.group)
	}
	r.require(a.Min == 0 || a.Min == a.Max || a.ByUsage() || a.ByTraffic() || a.Metric.URL != "" || len(a.Schedule) > 0,
		"%s has nothing to scale by: set cpu, memory, requests, concurrency, latency, metric or schedule", r.group)
	return a, r.err
}

func (r *reader) windows(least, most int) (list []Window) {
	zone, names := r.text("timezone"), map[string]bool{}
	for key := range r.left {
		if parts := strings.SplitN(key, ".", 3); len(parts) == 3 && parts[0] == "schedule" {
			names["schedule."+parts[1]] = true
		}
	}
	if len(names) == 0 {
		r.known = append(r.known, "schedule.NAME.cron")
		r.require(zone == "", "label %s.timezone has no effect without a schedule", r.group)
	}
	if r.require(len(names) <= maxWindows, "%s.schedule has %d entries: at most %d are allowed", r.group, len(names), maxWindows); r.err != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		w := Window{Cron: r.text(name + ".cron"), For: r.duration(name+".for", 0, time.Minute, 31*day), Min: r.count(name+".min", least, least, most)}
		w.Max = r.count(name+".max", most, max(w.Min, 1), most)
		r.require(w.Cron != "" && w.For > 0, "%.100q needs cron, for when it begins, and for, for how long it lasts", r.group+"."+name)
		var err error
		w.Start, err = schedule.Parse(w.Cron, zone)
		r.require(err == nil, "label %.100q: %v", r.group+"."+name+".cron", err)
		list = append(list, w)
	}
	return list
}

// ByUsage reports whether tasks must be measured.
func (a Autoscale) ByUsage() bool { return a.CPU.Value > 0 || a.Memory.Value > 0 }

// ByTraffic reports whether a target concerns requests to the service's routes.
func (a Autoscale) ByTraffic() bool { return a.Requests > 0 || a.Concurrency > 0 || a.Latency > 0 }

// BoundsAt returns the bounds at a time, and names the windows that are open. Where they contradict each other, the minimum wins.
func (a Autoscale) BoundsAt(now time.Time) (least, most int, open []string) {
	least, most = a.Min, a.Max
	for _, w := range a.Schedule {
		if start := w.Start.Next(now.Add(-w.For)); !start.IsZero() && !start.After(now) {
			least, most, open = max(least, w.Min), min(most, w.Max), append(open, w.Cron)
		}
	}
	return least, max(least, most), open
}

// Autoscaled reports whether the cluster chooses the number of a service's replicas.
func Autoscaled(spec *swarm.ServiceSpec) bool {
	return spec.Mode.Replicated != nil && spec.Labels[LabelAutoscale+".max"] != ""
}

// Bounds returns min and max of an autoscaled service whose labels were checked.
func Bounds(spec *swarm.ServiceSpec) (least, most int) {
	least, _ = strconv.Atoi(cmp.Or(spec.Labels[LabelAutoscale+".min"], "1"))
	most, _ = strconv.Atoi(spec.Labels[LabelAutoscale+".max"])
	return least, most
}

// KeepReplicas gives a new spec the replicas of the old one if both are autoscaled: the number only says how the service began.
func KeepReplicas(spec, old *swarm.ServiceSpec) {
	if Autoscaled(spec) && Autoscaled(old) {
		spec.Mode.Replicated = new(*old.Mode.Replicated)
	}
}

// CheckSpec refuses labels that do not go with the rest of a service's spec.
func CheckSpec(spec *swarm.ServiceSpec) error {
	a, err := ParseAutoscale(spec.Labels)
	if err != nil {
		return nil // it has none, or the check of labels refuses it
	}
	hasRoute := len(route.Of(spec.Labels)) > 0
	switch m := spec.Mode; {
	case m.Global != nil || m.GlobalJob != nil || m.ReplicatedJob != nil:
		return fmt.Errorf("%s is for replicated services: remove these labels, or change the mode", LabelAutoscale)
	case a.Memory.Percent && SizeOf(spec).Memory == Allowance{}:
		return fmt.Errorf("label %s.memory is a share, but the service has no memory reservation or limit: set one, or give a size such as 200M", LabelAutoscale)
	case a.ByTraffic() && !hasRoute:
		return fmt.Errorf("%s: requests, concurrency and latency are measured at routes, and the service has none: add one with --route", LabelAutoscale)
	case a.Min == 0 && !hasRoute && a.Metric.URL == "" && !slices.ContainsFunc(a.Schedule, func(w Window) bool { return w.Min > 0 }):
		return fmt.Errorf("label %s.min=0: nothing would start the service again: give it a route, a metric or a schedule with min", LabelAutoscale)
	}
	return nil
}
