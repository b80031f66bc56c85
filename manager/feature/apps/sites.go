package apps

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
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
	served, frontServed bool
	updated             time.Time

	symptom  health.Code
	sudden   bool // see cameSuddenly
	badTests int  // in a row
	tested   time.Time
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
}

// watchSites reads the proxies' counters, and tests the sites that have a symptom. Others get no test request.
func (j *Judge) watchSites(ctx context.Context) error {
	j.sites.reset(time.Now())
	defer j.sites.reset(time.Time{})
	defer j.tallies.release()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-aligned.After(readEvery):
		}
		latest := reading{time.Now(), j.Counted()}
		updated := map[string]time.Time{}
		j.Store.View(func(tx store.ReadTx) {
			for id := range latest.counted {
				if svc := tx.Service(id); svc != nil {
					updated[id] = lastUpdate(svc)
				}
			}
		})
		var tests sync.WaitGroup
		for _, due := range j.sites.read(latest, updated) {
			tests.Go(func() {
				tested := j.Test(ctx, due.serviceID)
				j.sites.noteTest(due.serviceID, confirms(tested, answers.SymptomOf(due.counted), due.counted))
			})
		}
		tests.Wait()
	}
}

// lastUpdate may have been the fix, so what was counted before it does not speak against a service.
func lastUpdate(svc *store.Service) time.Time { return time.Unix(0, svc.UpdateStatus.GetCompleted()) }

func (all *sites) reset(now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.began = now
	all.readings = []reading{{at: now}} // a term counts from zero
	all.byID = map[string]site{}
}

// read takes a reading, and the last update of each service in it that still exists.
func (all *sites) read(latest reading, updated map[string]time.Time) (due []suspect) {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byID, func(id string, _ site) bool { return updated[id].IsZero() })
	for id, lastUpdate := range updated {
		s := all.byID[id]
		counted := s.observe(historyOf(all.readings, id, latest.counted[id]), lastUpdate, latest.at)
		undecided := s.badTests > 0 && !s.confirmed()
		wantsTest := answers.SymptomOf(counted) != "" && (undecided || latest.at.Sub(s.tested) >= testEvery)
		if wantsTest && len(due) < maxTestsAtOnce {
			s.tested = latest.at
			due = append(due, suspect{id, counted})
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
		*s = site{updated: updated, symptom: s.symptom, sudden: s.sudden}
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

func (all *sites) noteTest(serviceID string, bad bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byID[serviceID]
	s.badTests++
	if !bad {
		s.badTests = 0
	}
	all.byID[serviceID] = s
}

// judge adds the conditions that the requests to a service show. total is what has been counted until now.
func (all *sites) judge(v *verdict, total route.Counters) {
	all.mu.Lock()
	readings, s, began := all.readings, all.byID[v.ID], all.began
	all.mu.Unlock()

	h := historyOf(readings, v.ID, total).since(lastUpdate(v.svc))
	v.requests(h)
	counted := h.latest(enough, v.now).sum()
	v.symptom(s, counted)
	v.limits(counted)
	if v.now.Sub(began) < newLeaderDoubt && total.Requests < enough && v.routed() {
		for _, code := range []health.Code{health.Requests, health.Hangs, health.RedirectLoop, health.Refuses} {
			v.doubt(code)
		}
	}
}
