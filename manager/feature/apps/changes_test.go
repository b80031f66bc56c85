package apps

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy"
	"skein/manager/store"
)

// A front server answers in one way for five minutes. Then a change of the app behind it ends, and it answers in another.
func TestHealthStartsFromTheLastChange(t *testing.T) {
	end := time.Unix(1e9, 0)
	settled := deploy.Ending{At: end, Settled: true}
	leftDown := func(symptom health.Code, tested bool) deploy.Ending {
		return deploy.Ending{At: end, Down: &answers.Down{Service: "front", Symptom: symptom, Tested: tested}}
	}
	failsTests, failsClients := leftDown(health.Requests, true), leftDown(health.Requests, false)
	longAgo := deploy.Ending{At: end.Add(-day), Down: failsTests.Down}
	for name, c := range map[string]struct {
		last                deploy.Ending
		appUpdated          bool
		before, after, test int // statuses; 0: no requests
		atOnce, later       health.State
		keepsAlert          bool
	}{
		"a fix, a rollback or a slow start": {last: settled, before: 502, after: 200, atOnce: health.Healthy, later: health.Healthy},
		"a fix by service update":           {appUpdated: true, before: 500, after: 200, atOnce: health.Healthy, later: health.Healthy},
		"a change that fixes nothing":       {last: settled, before: 500, after: 500, atOnce: health.Healthy, later: health.Down},
		"nobody has tried the fix":          {last: settled, before: 500, atOnce: health.Healthy, later: health.Healthy, keepsAlert: true},
		"a failed deploy excuses nothing":   {last: deploy.Ending{At: end}, before: 500, atOnce: health.Down, later: health.Down},
		"a quiet site stays down":           {last: failsTests, test: 500, atOnce: health.Down, later: health.Down},
		"a quiet site recovers":             {last: failsTests, test: 200, atOnce: health.Down, later: health.Healthy},
		"an API recovers":                   {last: failsTests, test: 404, atOnce: health.Down, later: health.Healthy},
		"a quiet site keeps refusing":       {last: leftDown(health.Refuses, true), test: 400, atOnce: health.Down, later: health.Down},
		"other routes work":                 {last: failsTests, after: 200, test: 500, atOnce: health.Down, later: health.Degraded},
		"only clients showed it":            {last: failsClients, after: 200, test: 500, atOnce: health.Down, later: health.Healthy},
		"an update follows the verdict":     {last: failsTests, appUpdated: true, atOnce: health.Healthy, later: health.Healthy},
		"a new leader, and it is over":      {last: longAgo, test: 200, atOnce: health.Healthy, later: health.Healthy},
		"a new leader, and it lasts":        {last: longAgo, test: 500, atOnce: health.Healthy, later: health.Down},
	} {
		front := &store.Service{ServiceRecord: &api.ServiceRecord{Id: "front"}, Spec: &swarm.ServiceSpec{}}
		app := &store.Service{ServiceRecord: &api.ServiceRecord{}}
		if c.appUpdated {
			app.UpdateStatus = &api.UpdateStatus{Started: end.UnixNano() + 1, Completed: end.UnixNano() + 2}
		}
		var all sites
		var total route.Counters
		now := end.Add(-5 * time.Minute)
		all.reset(now)
		live := func(status int, last change) {
			for range 5 * time.Minute / readEvery {
				now = now.Add(readEvery)
				for range min(status, enough) {
					total.Observe(status, time.Millisecond, true)
				}
				for _, due := range all.read(reading{now, map[string]route.Counters{"front": total}}, map[string]change{"front": last}) {
					all.noteTests(due, []diagnose.TestAnswer{{Status: c.test}}, 0, now)
				}
			}
		}
		live(c.before, change{})
		last := changeOfStack(nil, []*store.Service{front, app}, c.last)
		atOnce := newVerdict(front, now)
		all.judge(atOnce, total, last)
		live(c.after, last)
		later := newVerdict(front, now)
		all.judge(later, total, last)
		if atOnce.State != c.atOnce || later.State != c.later || slices.Contains(later.Unsure, health.Requests) != c.keepsAlert {
			t.Errorf("%s: %s, then %s and unsure of %v; want %s, then %s", name, atOnce.State, later.State, later.Unsure, c.atOnce, c.later)
		}
	}
}

// The verdict has found that most requests of clients fail, while the front page passes its test requests.
func TestAFailedVerdictStandsUntilClientsAreServed(t *testing.T) {
	type traffic struct {
		lasts        time.Duration
		good, failed int // between two readings
	}
	for _, tc := range []struct {
		name      string
		traffic   []traffic
		newLeader bool
		want      health.State
	}{
		{name: "at once", want: health.Degraded},
		{name: "the visitors have left", traffic: []traffic{{lasts: time.Hour}}, want: health.Degraded},
		{name: "a few requests for the front page", traffic: []traffic{{lasts: time.Minute, good: 1}}, want: health.Degraded},
		{name: "too few errors for the counts alone", traffic: []traffic{{lasts: time.Minute, good: 9, failed: 1}}, want: health.Degraded},
		{name: "a busy site recovers", traffic: []traffic{{lasts: 2 * readEvery, good: enough}}, want: health.Healthy},
		{name: "a quiet site recovers", traffic: []traffic{{lasts: 3 * time.Minute, good: 1}}, want: health.Healthy},
		{name: "a night after the recovery", traffic: []traffic{{lasts: time.Minute, good: enough}, {lasts: time.Hour}}, want: health.Healthy},
		{name: "a new leader, at once", newLeader: true, want: health.Degraded},
		{name: "a new leader, later", newLeader: true, traffic: []traffic{{lasts: time.Hour}}, want: health.Healthy},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := time.Unix(1e9, 0)
			front := &store.Service{ServiceRecord: &api.ServiceRecord{Id: "front"}, Spec: &swarm.ServiceSpec{}}
			down := &answers.Down{Service: "front", Symptom: health.Requests, Partial: true}
			last := changeOfStack(nil, []*store.Service{front}, deploy.Ending{At: now, Down: down})

			var all sites
			all.reset(now.Add(-time.Second))
			if tc.newLeader {
				now = now.Add(time.Second)
				all.reset(now)
			}

			var total route.Counters
			for _, phase := range tc.traffic {
				for range phase.lasts / readEvery {
					now = now.Add(readEvery)
					for range phase.good {
						total.Observe(200, time.Millisecond, true)
					}
					for range phase.failed {
						total.Observe(500, time.Millisecond, true)
					}
					all.read(reading{now, map[string]route.Counters{"front": total}}, map[string]change{"front": last})
				}
			}

			got := newVerdict(front, now)
			all.judge(got, total, last)
			if got.State != tc.want {
				t.Errorf("%s %v, want %s", got.State, got.Reasons, tc.want)
			}
		})
	}
}

func TestSiteThatNeverWorkedIsDownUntilARequestSucceeds(t *testing.T) {
	for _, tc := range []struct {
		name    string
		tests   []diagnose.TestAnswer
		visitor int // the status of one request; 0: none
		asleep  bool
		want    health.State
	}{
		{name: "tests keep failing", tests: []diagnose.TestAnswer{{Status: 500}, {}}, want: health.Down},
		{name: "no test gets through", want: health.Down},
		{name: "one of two routes works", tests: []diagnose.TestAnswer{{Status: 500}, {Status: 404}}, want: health.Healthy},
		{name: "a visitor is served", tests: []diagnose.TestAnswer{{Status: 500}}, visitor: 200, want: health.Healthy},
		{name: "a visitor gets an error", visitor: 500, want: health.Down},
		{name: "no task is wanted", asleep: true, want: health.Healthy},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := time.Unix(1e9, 0)
			down := answers.Down{Service: "front", Symptom: health.Requests, Tested: true}
			last := change{outage: &outage{Down: down, found: now, neverWorked: true}}

			var all sites
			all.reset(now.Add(-time.Second))
			var total route.Counters
			for i := range time.Hour / readEvery {
				now = now.Add(readEvery)
				if i == 1 && tc.visitor != 0 {
					total.Observe(tc.visitor, time.Millisecond, true)
				}
				for _, due := range all.read(reading{now, map[string]route.Counters{"front": total}}, map[string]change{"front": last}) {
					all.noteTests(due, tc.tests, 0, now)
				}
			}

			got := newVerdict(&store.Service{ServiceRecord: &api.ServiceRecord{Id: "front"}, Spec: &swarm.ServiceSpec{}}, now)
			if !tc.asleep {
				got.Wanted = 1
			}
			all.judge(got, total, last)
			if got.State != tc.want {
				t.Errorf("%s %v, want %s", got.State, got.Reasons, tc.want)
			}
		})
	}
}
