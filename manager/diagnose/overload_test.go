package diagnose

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/runtime/reason"
)

// loadedService has two replicas.
func loadedService(t *testing.T, judged health.Service, open route.Traffic, labels map[string]string) *service {
	c := newCluster(t.Context(), func(context.Context, string) (io.ReadCloser, error) {
		body, err := json.Marshal([]route.Status{{Traffic: &open}})
		return io.NopCloser(bytes.NewReader(body)), err
	})
	c.judged = func() map[string]health.Service { return map[string]health.Service{"web": judged} }

	s := &service{cluster: c, running: make([]api.Task, 2)}
	s.ID = "web"
	s.Spec.Annotations = swarm.Annotations{Name: "web", Labels: labels}
	s.Spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64(2))}
	return s
}

func TestOverloadIsExplained(t *testing.T) {
	shedding := health.Traffic{Rates: health.Rates{Arrivals: 24, Responses: 8, LimitedArrivals: 24, Completed: 8, Unplaced: 16, Demand: 3}}
	behind := health.Traffic{Requests: 100, Rates: health.Rates{Arrivals: 24, Responses: 8}}
	abandoned := health.Traffic{Requests: 100, Statuses: map[int]uint64{route.ClientGone: 95}, Rates: health.Rates{Arrivals: 12, Responses: 0.1}}
	steady := health.Traffic{Requests: 100, Rates: health.Rates{Arrivals: 8, Responses: 8}}
	queued := route.Traffic{InFlight: 128, QueueState: route.QueueState{Queued: 120, LimitedInFlight: 128}}
	many := route.Traffic{InFlight: 120}

	for _, c := range []struct {
		name    string
		code    health.Code
		traffic health.Traffic
		open    route.Traffic
		stalls  bool
		check   reason.Check
		max     string
		limit   string
		want    []string
	}{
		{name: "a queue sheds", code: health.Overloaded, traffic: shedding, open: queued,
			want: []string{"12.0 arrivals/s, 4.0 responses/s, 4 open requests, 60 in the queue", "skein scale web=8", "slow database", "skein requests web --by path"}},
		{name: "max is too low", code: health.Overloaded, traffic: shedding, max: "2", want: []string{"skein.autoscale.max=8"}},
		{name: "max is enough", code: health.Overloaded, traffic: shedding, max: "20", want: []string{"about 8 replicas"}},
		{name: "the spike is over", code: health.Overloaded, traffic: steady, want: []string{"No request was shed"}},
		{name: "slow without a limit", code: health.Slow, traffic: behind, open: many, want: []string{checkup.Problem, "web=8", `skein.routes.max-concurrency="${WORKERS:?}" web`, "60 open"}},
		{name: "visitors leave", code: health.Hangs, traffic: abandoned, open: many, want: []string{"web=4"}},
		{name: "only test requests show it yet", traffic: behind, open: many, stalls: true, want: []string{checkup.Advice}},
		{name: "a health check waits", traffic: behind, open: many, check: reason.CheckFailing, want: []string{"health checks fail"}},
		{name: "slow with few requests", code: health.Slow, traffic: steady, open: route.Traffic{InFlight: 3}},
		{name: "hangs behind a limit", code: health.Hangs, traffic: shedding, open: queued, limit: "4"},
		{name: "long polls", traffic: abandoned, open: many},
		{name: "WebSockets and a slow home page", traffic: steady, open: many, stalls: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			judged := health.Service{Traffic: c.traffic, Reasons: []health.Reason{{Code: c.code}}}
			s := loadedService(t, judged, c.open, map[string]string{"skein.autoscale.max": c.max})
			if c.limit != "" {
				s.Spec.Labels[route.Label] = "a.test:80"
				s.Spec.Labels[limitLabel] = c.limit
			}
			s.running[0].Status.State = swarm.TaskStateRunning
			s.running[0].DesiredState = swarm.TaskStateRunning
			s.running[0].Reason = reason.Reason{Code: reason.CheckFails, Check: c.check}
			s.slots = [][]api.Task{s.running[:1]}

			all := append(s.checkHealth(nil), s.checkPileUp(c.stalls)...)
			found := where(all, func(f Finding) bool { return f.Check == "overloaded" })
			if len(found) != min(1, len(c.want)) {
				t.Fatalf("found %+v", found)
			}
			for _, want := range c.want {
				if got := fmt.Sprintf("%+v", all); !strings.Contains(got, want) {
					t.Errorf("want %q in %s", want, got)
				}
			}
		})
	}
}

func TestOverloadIsOneProblem(t *testing.T) {
	gaveUp := map[int]uint64{route.ClientGone: 50}
	learned := func(unplaced, multiple float64) health.Rates {
		return health.Rates{Arrivals: 24, Responses: 8, LimitedArrivals: 24, Completed: 1, Unplaced: unplaced, Demand: multiple}
	}
	queued := route.Traffic{InFlight: 120, QueueState: route.QueueState{Queued: 60, LimitedInFlight: 120}}

	for _, c := range []struct {
		name     string
		code     health.Code
		rates    health.Rates
		open     route.Traffic
		problems int
		says     string
		omits    []string
	}{
		{name: "a learned limit sheds", code: health.Overloaded, rates: learned(16, 3), open: queued, problems: 1, says: "skein scale web=8", omits: []string{"max-concurrency"}},
		{name: "the backlog drains", code: health.Overloaded, rates: learned(16, 0), open: queued, problems: 1, says: "backlog", omits: []string{"max-concurrency", "skein scale"}},
		{name: "visitors are patient", code: health.Slow, rates: learned(0, 3), open: queued, problems: 1, says: "skein scale web=8", omits: []string{"max-concurrency", "Long polls end"}},
		{name: "no limit is learned", code: health.Slow, rates: health.Rates{Arrivals: 24}, open: route.Traffic{InFlight: 120}, problems: 1, says: "max-concurrency", omits: []string{"Long polls end"}},
		{name: "slow without overload", code: health.Slow, rates: health.Rates{Arrivals: 1}, problems: 3, says: "Long polls end", omits: []string{"overloaded"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			reasons := []health.Reason{{Code: c.code, State: health.Degraded}}
			judged := health.Service{Name: "web", Reasons: reasons, Traffic: health.Traffic{Requests: 100, Statuses: gaveUp, Rates: c.rates}}
			s := loadedService(t, judged, c.open, map[string]string{"skein.routes": "a.test:80"})

			known := s.checkHealth(nil)
			causes := where(known, func(f Finding) bool { return f.Check == string(health.Overloaded) })
			effects := where(known, func(f Finding) bool { return f.Check != string(health.Overloaded) })
			effects = append(effects, problem("probe", Fix{}, "2 of 2 test requests got no answer"))

			found := s.withEffects(append(causes, s.checkPileUp(true)...), effects)
			found = withConditions(about("service web", found...), conditionsOfService(judged))

			got := fmt.Sprintf("%+v", found)
			problems := where(found, func(f Finding) bool { return f.Severity == checkup.Problem })
			if len(problems) != c.problems || !strings.Contains(got, c.says) || !strings.Contains(got, "got no answer") || containsAny(got, c.omits...) {
				t.Errorf("want %d problems with %q, and without %q: %s", c.problems, c.says, c.omits, got)
			}
		})
	}
}
