package apps

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/runtime/aligned"
)

const (
	// testEvery is the time between test requests to a site whose symptom lasts.
	testEvery = time.Minute
	// testsToConfirm in a row must show the symptom. The second is sent with the next reading.
	testsToConfirm = 2
	maxTestsAtOnce = 32
	// newLeaderDoubt is how long a new leader has counted too little to say that the requests of a quiet site are well again.
	newLeaderDoubt = 2 * time.Minute
)

// site is what the leader remembers of a service that gets requests.
type site struct {
	// served and frontServed say that most requests of some period got a good answer, and that the front page did, since updated.
	// Clients that stay connected count as served.
	served, frontServed bool
	updated             time.Time

	symptom  health.Code
	sudden   bool // see cameSuddenly
	badTests int  // in a row
	tested   time.Time
	// connected says that clients had lasting connections at the last test.
	connected bool

	outage outageTests
}

func (s site) confirmed() bool { return s.badTests >= testsToConfirm }

// sites is the memory of one term.
type sites struct {
	mu       sync.Mutex
	began    time.Time
	readings []reading // of longWindow, the newest first
	byID     map[string]site
}

// suspect is a site that is due for test requests.
type suspect struct {
	serviceID string
	counted   route.Counters
	outage    *outage // may be nil
}

// watchSites reads the proxies' counters, and tests the sites that have a symptom or that a deploy has left down. Others get no test request.
func (j *Judge) watchSites(ctx context.Context) error {
	j.sites.reset(time.Now())
	defer j.sites.reset(time.Time{})
	defer j.tallies.release()
	defer j.crashes.release()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(readEvery):
		}
		latest := reading{time.Now(), j.Counted()}
		var changes map[string]change
		j.Store.View(func(tx store.ReadTx) { changes = lastChanges(tx) })
		var tests sync.WaitGroup
		for _, due := range j.sites.read(latest, changes) {
			tests.Go(func() {
				open := j.Open(due.serviceID)
				j.sites.noteTests(due, j.Test(ctx, due.serviceID), open, latest.at)
			})
		}
		tests.Wait()
	}
}

func (all *sites) reset(now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.began = now
	all.readings = []reading{{at: now}} // a term counts from zero
	all.byID = map[string]site{}
}

// read takes a reading, and the last change of each service.
func (all *sites) read(latest reading, changes map[string]change) (due []suspect) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byID, func(id string, _ site) bool {
		_, exists := changes[id]
		return !exists
	})
	for id, last := range changes {
		if latest.counted[id].Requests == 0 && last.outage == nil {
			continue
		}
		s := all.byID[id]
		h := historyOf(all.readings, id, latest.counted[id])
		counted := s.observe(h, last.ended, latest.at)
		if last.outage.isOverForClients(h, latest.at) {
			s.outage.passed = latest.at // The counts that show it are not kept for long.
		}

		undecided := s.badTests > 0 && !s.confirmed()
		suspicious := answers.SymptomOf(counted) != "" || last.outage.needsTests(s.outage)
		wantsTest := suspicious && (undecided || latest.at.Sub(s.tested) >= testEvery)
		if wantsTest && len(due) < maxTestsAtOnce {
			s.tested = latest.at
			due = append(due, suspect{id, counted, last.outage})
		}
		all.byID[id] = s
	}
	kept := min(len(all.readings), int(longWindow/readEvery))
	all.readings = slices.Concat([]reading{latest}, all.readings[:kept])
	return due
}

// observe takes note of the newest period, and returns the counts that the site is judged by.
func (s *site) observe(h history, updated, now time.Time) route.Counters {
	if !updated.Equal(s.updated) {
		// How the symptom began still counts, since the update may not have cured it.
		*s = site{updated: updated, symptom: s.symptom, sudden: s.sudden, outage: s.outage}
	}
	current := h.since(updated)
	if len(current) > 0 {
		newest := current[0].Counters
		s.served = s.served || 2*answers.Good(newest) > newest.Requests
		s.frontServed = s.frontServed || newest.FrontServed > 0
	}
	counted := current.latest(enough, now).sum()
	symptom := answers.SymptomOf(counted)
	tooEarly := symptom == "" && counted.Requests < enough && now.Sub(updated) < longWindow
	if symptom != s.symptom && !tooEarly {
		s.symptom = symptom
		s.sudden = cameSuddenly(symptom, h, now)
		s.badTests = 0
		s.tested = time.Time{}
	}
	return counted
}

// noteTests takes the answers to the test requests of a site, and the number of requests that its tasks had open.
func (all *sites) noteTests(of suspect, tests []diagnose.TestAnswer, open int, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byID[of.serviceID]
	symptom := answers.SymptomOf(of.counted)
	s.badTests++
	if symptom == "" || !confirms(tests, symptom, of.counted) {
		s.badTests = 0
	}
	connected := symptom == health.Refuses && hasLastingConnections(open, of.counted)
	s.served = s.served || connected && s.connected
	s.connected = connected
	if of.outage.needsTests(s.outage) {
		s.outage.note(of.outage, tests, now)
	}
	all.byID[of.serviceID] = s
}

// judge adds the conditions that the requests to a service show. total is what has been counted until now.
func (all *sites) judge(v *verdict, total route.Counters, last change) {
	all.mu.Lock()
	readings, s, began := all.readings, all.byID[v.ID], all.began
	all.mu.Unlock()

	whole := historyOf(readings, v.ID, total)
	h := whole.since(last.ended)
	v.requests(h)
	v.Traffic.Rates = whole.rates(v.svc.Spec.Labels, v.now)
	counted := h.latest(enough, v.now).sum()
	v.queue(h, s.hangs(counted) && answers.NearlyAll(counted.GaveUp, counted))
	v.symptom(s, counted)
	v.leftDown(last.outage, s.outage, whole, began)
	v.limits(counted)
	if counted.Requests < fewest && answers.Good(counted) == 0 && !v.Has(health.Requests) {
		// The change of another service ends no alert until answers show that it was the fix.
		if tooManyErrors(whole.since(lastUpdate(v.svc)).latest(enough, v.now).sum()) {
			v.doubt(health.Requests)
		}
	}
	if v.now.Sub(began) < newLeaderDoubt && total.Requests < enough && v.routed() {
		for _, code := range []health.Code{health.Requests, health.Hangs, health.RedirectLoop, health.Refuses, health.Overloaded} {
			v.doubt(code)
		}
	}
}
