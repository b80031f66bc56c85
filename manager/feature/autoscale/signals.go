package autoscale

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/demand"
)

const (
	// Signals are means of so many rounds. One that was not seen counts as no load, so that a first spike does not look like a level.
	smoothRounds = 5
	// minRequests within these rounds make a percentile.
	minRequests = 5
	// maxLatencyStep is the factor of one step by latency, which grows without bound when replicas are only a little too few.
	maxLatencyStep = 1.5
	// overloadMemory is how long a service is kept from the load at which it was too slow.
	overloadMemory = time.Hour
)

// signal is a measurement as a number of replicas. Where data is missing, least and most differ: replicas are added by the one, and
// removed by the other.
type signal struct {
	load.Signal
	least, most float64

	keepsVisitorsOut bool // it includes the pages of visitors who wait or were refused

	isOfRoutes bool
	unlimited  float64 // the part of least that is for requests which need no place
}

// ofRoutes marks a signal that a queue can drive up.
func (sig signal) ofRoutes(unlimited float64) signal {
	sig.isOfRoutes = true
	sig.unlimited = unlimited
	return sig
}

// reading has the sums of one round.
type reading struct {
	at          time.Time
	cpu, memory float64
	counted     route.Counters
	running     float64 // tasks

	unlimited        float64 // open requests of routes without max-concurrency, and open bodies that hold no place
	occupied, queued float64 // of the other routes
	inFlight         float64 // all open requests
}

// overload is the last time that latency was above its target.
type overload struct {
	at             time.Time
	ratePerReplica float64
}

func (s *scaler) mean(value func(reading) float64) (sum float64) {
	for _, r := range s.readings[max(0, len(s.readings)-smoothRounds):] {
		sum += value(r)
	}
	return sum / smoothRounds
}

// signals takes the round's reading, and returns a signal for each target.
func (s *scaler) signals(o *observation, have int) (list []signal) {
	r := reading{
		at:        o.now,
		counted:   s.traffic.Total,
		running:   float64(len(o.running)),
		unlimited: float64(max(0, s.traffic.InFlight-s.traffic.LimitedInFlight) + s.traffic.OpenBodies),
		occupied:  float64(s.traffic.Occupied),
		queued:    float64(s.traffic.Queued),
		inFlight:  float64(s.traffic.InFlight),
	}
	warm := 0
	for _, t := range o.running {
		if t.measured && t.age >= s.Warmup {
			r.cpu, r.memory, warm = r.cpu+t.CPUs, r.memory+float64(t.MemoryBytes), warm+1
		}
	}
	s.readings = append(s.readings[max(0, len(s.readings)-smoothRounds):], r)

	cpuTarget, memoryTarget := s.UsageTargets(load.SizeOf(o.svc.Spec)) // not the adjusted size, which follows the same load
	if cpuTarget > 0 {
		cpu := s.mean(func(r reading) float64 { return r.cpu })
		list = append(list, o.ofTasks(shared("cpu", cpu, cpuTarget, number), r.cpu, warm, have))
	}
	if memoryTarget > 0 {
		memory := s.mean(func(r reading) float64 { return r.memory })
		list = append(list, o.ofTasks(shared("memory", memory, memoryTarget, func(v float64) string { return load.FormatMemory(int64(v)) }), r.memory, warm, have))
	}
	if s.routed {
		list = append(list, s.trafficSignals(o, have)...)
	}
	if s.Metric.URL != "" {
		sig := shared("metric", s.metric.value, s.Metric.Target, number)
		if s.metric.err != nil {
			sig.most, sig.Text, sig.Missing = float64(have), "metric unknown", fmt.Sprintf("%.300s", s.metric.err)
		}
		list = append(list, sig)
	}
	return list
}

func number(v float64) string { return fmt.Sprint(math.Round(v*1000) / 1000) }

// shared is the signal of a load that replicas divide among them.
func shared(name string, total, target float64, format func(float64) string) signal {
	text := fmt.Sprintf("%s %s in all, target %s a replica", name, format(total), format(target))
	return signal{Signal: load.Signal{Name: name, Value: total, Target: target, Text: text}, least: total / target, most: total / target}
}

// ofTasks completes a signal of what the warm tasks use. Each of the others may be as busy as those, or at its target.
func (o *observation) ofTasks(sig signal, latest float64, warm, have int) signal {
	sig.most = max(sig.most, latest/sig.Target)
	switch unknown := len(o.running) - warm; {
	case unknown > 0:
		sig.most += float64(unknown) * max(1, sig.most/float64(max(warm, 1)))
		sig.Missing = cmp.Or(o.missing, "a task is warming up")
	case warm == 0 && have > 0:
		sig.most, sig.Missing = float64(have), "no task runs"
	}
	if sig.most < 1 { // every process uses something, which must not keep the last replica
		sig.least, sig.most = 0, 0
	}
	return sig
}

func (s *scaler) trafficSignals(o *observation, have int) (list []signal) {
	counted := s.traffic.Total.Sub(s.readings[0].counted)
	window := max(o.now.Sub(s.readings[0].at), smoothRounds*interval)
	if s.Requests > 0 {
		list = append(list, s.requests(counted, window))
	}
	if s.Concurrency > 0 {
		list = append(list, s.concurrency(counted, window, have))
	}
	if s.Latency > 0 {
		sig := s.latency(o, counted, window, have)
		if 2*counted.LimitedArrivals > counted.Arrivals { // A percentile cannot be split by route.
			sig = sig.ofRoutes(0)
		}
		list = append(list, sig)
	}
	var missing string
	if !s.traffic.Complete || len(s.readings) <= smoothRounds && len(list) > 0 {
		missing = "not all requests are counted yet"
		for i := range list {
			list[i].most, list[i].Missing = max(list[i].most, float64(have)), missing
		}
	}
	if s.Min > 0 {
		return list
	}
	active := signal{Signal: load.Signal{Name: "activity", Text: "no requests", Missing: missing}}
	lastRound := s.traffic.Total.Sub(s.readings[max(0, len(s.readings)-2)].counted)
	if s.traffic.InFlight > 0 || lastRound.Requests > 0 || lastRound.Arrivals > 0 {
		active.Value, active.least, active.most, active.Text = 1, 1, 1, "requests arrive"
	} else if missing != "" {
		active.most = 1
	}
	return append(list, active)
}

// latency is not divided among replicas: it says that there are too few, but not how many could go. So they go by a quarter at a time,
// and not down to the load for each at which they were too slow.
func (s *scaler) latency(o *observation, counted route.Counters, window time.Duration, have int) signal {
	loss := demand.LossOf(counted, minRequests)
	counted = withUnplaced(counted)

	sig := signal{Signal: load.Signal{Name: "latency", Target: s.Latency.Seconds(), Text: "too few requests for a latency"}}
	running := float64(len(o.running))
	if counted.Requests < minRequests || running == 0 {
		sig.most = float64(min(have, s.traffic.InFlight)) // they may all hang
		return sig
	}

	rate := float64(counted.Requests) / window.Seconds()
	p95 := counted.Latency.Quantile(0.95) + s.standingWait(counted, window)
	sig.Value, sig.Text = p95.Seconds(), fmt.Sprintf("latency %v, target %v", p95.Round(100*time.Microsecond), s.Latency)
	if 20*loss.Lost > loss.All { // The percentile is no measured time then.
		sig.Value = max(sig.Value, maxLatencyStep*sig.Target)
		sig.Text = fmt.Sprintf("latency above the target %v: %d of %d %s were shed or left the queue", s.Latency, loss.Lost, loss.All, loss.Noun)
	}

	ratio := min(sig.Value/sig.Target, maxLatencyStep)
	if slices.ContainsFunc(o.running, func(t runningTask) bool { return t.age < max(s.Warmup, o.now.Sub(s.readings[0].at)) }) {
		sig.most, sig.Missing = float64(have), "a task is warming up"
		return sig
	}
	if ratio > tolerance {
		s.overload = overload{o.now, rate / running}
	}
	sig.least = running * ratio
	sig.most = max(sig.least, math.Floor(0.75*running))
	if counted.Shed > 0 {
		sig.most = max(sig.most, float64(have))
	}
	if o.now.Sub(s.overload.at) < overloadMemory {
		sig.most = max(sig.most, tolerance*rate/s.overload.ratePerReplica)
	}
	return sig
}
