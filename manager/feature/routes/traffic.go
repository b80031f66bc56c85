package routes

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	reportLife  = 3 * route.ReportIdle
	maxOpen     = 1 << 24 // requests that a node is believed to have open: sums must not overflow
	maxProblems = 2       // of a node: one for each port
)

// report is what stays of a node's report once its counts are added up.
type report struct {
	route.Report
	at          time.Time
	cutOffSince time.Time // of the first report in a row that said so; zero if this one does not
}

func (r report) fresh() bool { return time.Since(r.at) < reportLife }

// ReportProxy takes a node's report, and answers with advice.
func (p *Proxies) ReportProxy(_ context.Context, r *api.ProxyReport) (*api.ProxyAdvice, error) {
	t := p.term.Load()
	if t == nil {
		return nil, errNotLeading()
	}
	rep := report{at: time.Now()}
	if err := json.Unmarshal(r.Json, &rep.Report); err != nil || len(rep.Problems) > maxProblems {
		return nil, errkind.Invalid("the report of node %s is malformed", r.NodeId)
	}
	passOn(rep.Domains, p.agreed)
	passOn(rep.Visited, p.visited)
	held := false
	advice := &api.ProxyAdvice{Given: true, Comparisons: p.comparisons.current()}
	p.view(t, func(tx store.ReadTx) {
		open := map[string]route.ServiceReport{}
		isHeldBack := tx.Node(r.NodeId).IsTooOld()
		for id, s := range rep.Services {
			// Such a node sends requests to tasks that have gone. Its errors must not fail a deploy, or be blamed on the app.
			if isHeldBack {
				s.Revisions, s.Failures = nil, nil
			}

			if svc := tx.Service(id); svc != nil {
				t.count(svc, s.Revisions)
				t.traffic[id].addFailures(s.Failures)
				t.traffic[id].addArrivals(s)
				if t.traffic[id].noteAwaitedDrain(s, rep.at) {
					advice.AwaitedDrains = append(advice.AwaitedDrains, id)
				}
				open[id] = route.ServiceReport{
					InFlight: min(max(s.InFlight, 0), maxOpen),
					Held:     min(max(s.Held, 0), maxOpen),
					Ejected:  slices.Clone(s.Ejected[:min(len(s.Ejected), maxEjected)]),
					QueueState: route.QueueState{
						Queued:          min(max(s.Queued, 0), maxOpen),
						Occupied:        min(max(s.Occupied, 0), maxOpen),
						OpenBodies:      min(max(s.OpenBodies, 0), maxOpen),
						LimitedInFlight: min(max(s.LimitedInFlight, 0), maxOpen),
					},
				}
				held = held || s.Held > 0
			}
		}
		rep.Services, rep.Domains = open, nil
		rep.Visited = nil
		if rep.CutOff {
			rep.cutOffSince = cmp.Or(t.reports[r.NodeId].cutOffSince, rep.at)
		}
		t.reports[r.NodeId] = rep
		advice.OthersServe = t.othersServe(tx, r.NodeId)
		advice.Rebooting = rebooting(tx.Node(r.NodeId))
	})
	if held {
		close(*p.held.Swap(new(make(chan struct{}))))
	}
	return advice, nil
}

// tally is the traffic of a service, with the reading that will be its next Earlier.
type tally struct {
	route.Traffic
	mark         map[uint64]route.Counters
	markTime     time.Time
	markRequests uint64

	drainAwaited time.Time // when a node last said that it holds a request for the successor of a draining task
}

// noteAwaitedDrain reports whether this node or another holds such a request. A node that does repeats it in each report.
func (t *tally) noteAwaitedDrain(s route.ServiceReport, now time.Time) bool {
	if s.AwaitsDrain {
		t.drainAwaited = now
	}
	return now.Sub(t.drainAwaited) < 2*route.ReportBusy
}

// moveMark keeps Earlier one to two spans behind. A span has both a least time and a least number of requests.
func (t *tally) moveMark(now time.Time) {
	const spanTime, spanRequests = 10 * time.Second, 20

	// A service that hangs behind its queue gets hardly any attempts, and would go on looking as it did before.
	requests := t.Total.Requests + t.Total.Unplaced()
	if now.Sub(t.markTime) < spanTime || requests-t.markRequests < spanRequests {
		return
	}
	t.Earlier = t.mark
	t.EarlierAt = t.markTime
	t.mark = maps.Clone(t.Revisions)
	t.markTime = now
	t.markRequests = requests
}

func (t *tally) addArrivals(s route.ServiceReport) {
	t.Total.Arrivals += s.Arrivals
	t.Total.LimitedArrivals += s.LimitedArrivals
	t.Total.Lanes = t.Total.Lanes.Add(s.Lanes)
}

// addFailures makes a new list, since readers share the old one.
func (t *tally) addFailures(reported []route.Failure) {
	const kept = 4 * route.MaxFailures
	if len(reported) == 0 {
		return
	}
	all := slices.Clone(t.Failures)
	for _, f := range reported[:min(len(reported), route.MaxFailures)] {
		f.Path = route.PathPattern(f.Path) // a worker's text is not trusted
		all = append(all, f)
	}
	t.Failures = all[max(0, len(all)-kept):]
}

// silenceOf returns for how long a ready node has not reported. One that has stayed ready beyond the life of a report is alive.
func (t *term) silenceOf(n *store.Node) time.Duration {
	silence := time.Since(cmp.Or(t.reports[n.Id].at, t.since))
	if !feature.IsReady(n) || silence >= reportLife {
		return 0
	}
	return silence
}

func (t *term) count(svc *store.Service, revisions map[uint64]route.Counters) {
	sum := t.traffic[svc.Id]
	if sum == nil {
		sum = &tally{Traffic: route.Traffic{Revisions: map[uint64]route.Counters{}}}
		sum.markTime = time.Now()
		sum.EarlierAt = sum.markTime
		t.traffic[svc.Id] = sum
	}
	sum.moveMark(time.Now())
	for n, c := range revisions {
		sum.Total, sum.Revisions[n] = sum.Total.Add(c), sum.Revisions[n].Add(c)
	}
	maps.DeleteFunc(sum.Revisions, func(n uint64, _ route.Counters) bool { return n != 0 && svc.Revs[n] == nil })
}

// Held is closed when a node next reports a request that waits for a task. Traffic names the service.
func (p *Proxies) Held() <-chan struct{} { return *p.held.Load() }

// Traffic returns what was counted for a service in this leader's term. It must not be called inside a view of the store.
func (p *Proxies) Traffic(serviceID string) (sum route.Traffic) {
	t := p.term.Load()
	if t == nil {
		return sum
	}
	p.view(t, func(tx store.ReadTx) {
		if counted := t.traffic[serviceID]; counted != nil {
			sum.Total, sum.Revisions = counted.Total, maps.Clone(counted.Revisions)
			sum.Earlier = counted.Earlier
			sum.EarlierAt = counted.EarlierAt
			sum.Failures = counted.Failures
		}
		sum.Since, sum.Complete = t.since, true
		for _, n := range tx.Nodes() {
			sum.Silence = max(sum.Silence, t.silenceOf(n))
			if r := t.reports[n.Id]; r.fresh() {
				sum.InFlight += r.Services[serviceID].InFlight
				sum.Held += r.Services[serviceID].Held
				sum.Queued += r.Services[serviceID].Queued
				sum.Occupied += r.Services[serviceID].Occupied
				sum.OpenBodies += r.Services[serviceID].OpenBodies
				sum.LimitedInFlight += r.Services[serviceID].LimitedInFlight
			} else if feature.IsReady(n) {
				sum.Complete = false
			}
		}
	})
	return sum
}

// Open returns how many requests the tasks of a service have open, WebSockets included.
func (p *Proxies) Open(serviceID string) int {
	traffic := p.Traffic(serviceID)
	return traffic.InFlight - traffic.Held - traffic.Queued
}

// Totals is Traffic's Total of each service that had requests.
func (p *Proxies) Totals() map[string]route.Counters {
	totals := map[string]route.Counters{}
	if t := p.term.Load(); t != nil {
		p.view(t, func(store.ReadTx) {
			for id, counted := range t.traffic {
				totals[id] = counted.Total
			}
		})
	}
	return totals
}
