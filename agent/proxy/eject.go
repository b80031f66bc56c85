package proxy

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"skein/manager/api/route"
)

const (
	// So many strikes in a row eject a task. Those that have kept a client waiting cost more, and come more slowly.
	errorStrikes = 5
	delayStrikes = 3

	// An ejection lasts twice as long as the one before, unless the task has been well for forgetAfter.
	firstEjection   = 10 * time.Second
	longestEjection = time.Minute
	forgetAfter     = 5 * time.Minute
)

// ejection keeps a task out of rotation but for one request in each period. It does not change.
type ejection struct {
	symptom route.Symptom
	since   time.Time
	period  time.Duration
	nextTry time.Time
}

// keepsOut reports whether the task is to get no request now. The ejection may be nil.
func (e *ejection) keepsOut() bool { return e != nil && time.Now().Before(e.nextTry) }

// endsSessions reports whether all sticky clients go to another task. A slow answer is better than a lost session, and errors may be
// those of one client's data: see nextTaskAfterFailure.
func (e *ejection) endsSessions() bool { return e.keepsOut() && e.symptom == route.SymptomTimeouts }

// useTry notes that a request goes to the task. If that is ejected, further requests wait for the outcome, or for the next period.
func (r *record) useTry() {
	if e := r.ejection.Load(); e != nil && !e.keepsOut() {
		next := *e
		next.nextTry = time.Now().Add(e.period)
		r.ejection.CompareAndSwap(e, &next)
	}
}

func (r *record) eject(symptom route.Symptom, now time.Time) {
	period := firstEjection
	if now.Sub(r.lastEjection.since) < forgetAfter {
		period = min(2*r.lastEjection.period, longestEjection)
	}
	e := &ejection{symptom: symptom, since: now, period: period, nextTry: now.Add(period)}
	r.lastEjection = *e
	r.ejection.Store(e)
}

func (r *record) reinstate() {
	r.strikes = 0
	r.ejection.Store(nil)
}

// ejector decides which tasks of one service this node avoids. It is passed on from table to table.
type ejector struct {
	mu         sync.Mutex
	hasEjected atomic.Bool // until then nobody has to search the service's tasks for ejected ones
}

// observe takes in an outcome of b, which is one of all. It returns a symptom if that has taken b out of rotation.
func (j *ejector) observe(b *backend, all []*backend, o outcome, onTrial bool) route.Symptom {
	j.mu.Lock()
	defer j.mu.Unlock()
	r := &b.record
	novel := r.learn(o)
	current := r.ejection.Load()
	if current != nil && o.began.Before(current.since) {
		return "" // only a request that was sent later tells whether the task has recovered
	}
	var better, alike int
	if o.result != answered || o.took >= minSlow {
		better, alike = compareWithSiblings(b, all, o, novel)
	}
	standsOut := better > alike
	if o.result == answered && !standsOut {
		r.lastGood = o.began.Add(o.took)
		r.failures.Store(0)
		r.reinstate()
		return ""
	}
	if onTrial {
		return ""
	}
	r.failures.Add(1)
	symptom, enough := symptomOf(o.result)
	switch {
	case !standsOut:
		if current != nil && alike > 0 { // the others are no better any more
			r.reinstate()
		}
	case current != nil:
		r.eject(symptom, time.Now())
	default:
		r.strikes++
		if r.strikes >= enough && len(ejectedOf(all)) < len(all)/2 {
			j.hasEjected.Store(true)
			r.eject(symptom, time.Now())
			return symptom
		}
	}
	return ""
}

func symptomOf(r result) (_ route.Symptom, strikes int) {
	switch r {
	case answered:
		return route.SymptomSlow, delayStrikes
	case errored:
		return route.SymptomErrors, errorStrikes
	}
	return route.SymptomTimeouts, delayStrikes
}

// keepHalf reinstates tasks until at most half are ejected. There can be more when healthy ones have left.
func (j *ejector) keepHalf(all []*backend) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.hasEjected.Load() {
		return
	}
	for i, b := range ejectedOf(all) {
		if i >= len(all)/2 {
			b.record.reinstate()
		}
	}
}

func ejectedOf(all []*backend) (ejected []*backend) {
	for _, b := range all {
		if b.record.ejection.Load() != nil {
			ejected = append(ejected, b)
		}
	}
	return ejected
}

// judgeTask gives the ejector the attempt that has just ended with err.
func (x *exchange) judgeTask(began time.Time, err error) {
	b := x.backend
	to := x.proxy.table.Load().find(x.host, x.in.URL.Path) // the task may have other siblings by now
	if to == nil || to.service.ejector != x.to.service.ejector || b.retired.Load() || x.isTest() {
		return
	}
	all := to.poolOf(b).backends
	if len(all) < 2 {
		return
	}
	o, telling := x.outcome(began, err)
	if !telling {
		return
	}
	if symptom := to.service.ejector.observe(b, all, o, x.proxy.trialOf(to.service).covers(b)); symptom != "" {
		x.proxy.cfg.Logger.Warn("ejecting a task that answers worse than the others", "service", to.service.record.Name, "task", b.task, "symptom", symptom)
	}
	if o.result != answered {
		x.movesTo = to.nextTaskAfterFailure(b, x.proxy.trialOf(to.service))
	}
}

// ejections lists the tasks of a service that this node avoids.
func (p *Proxy) ejections(s *service) (list []route.Ejection) {
	if !s.ejector.hasEjected.Load() {
		return nil
	}
	trial := p.trialOf(s)
	for _, to := range s.targets {
		for _, b := range to.rotation.Load().rest.backends {
			e := b.record.ejection.Load()
			// On a site without visitors no request tries the task again, and what is known of it grows stale.
			if e == nil || trial.covers(b) || time.Since(e.nextTry) > longestEjection {
				continue
			}
			if entry := (route.Ejection{Task: b.task, Symptom: e.symptom}); !slices.Contains(list, entry) {
				list = append(list, entry)
			}
		}
	}
	return list
}
