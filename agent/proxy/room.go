package proxy

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"skein/agent/proxy/queue"
)

// This file says which task has room for a request that needs a place.

// hangsAfter is how long a full task must have left a request without a response before its sticky clients go elsewhere.
const hangsAfter = 5 * time.Second

// places are those of one port of a task. Its backends share them, whatever their routes and timeouts.
type places struct {
	clients queue.Task
	// test is one more, so that a deploy gets a response from a busy task. Anybody can send test requests, so they get no more than that.
	test queue.Task

	// unanswered is the start of the first request since the last response that timed out or lost its client; nil if there is none.
	unanswered atomic.Pointer[time.Time]
}

// placesAt returns the places that some backends of a task have for a port, or new ones.
func placesAt(key backendKey, backends []*backend) *places {
	for _, b := range backends {
		if b.addr == key.addr {
			return b.places
		}
	}
	return &places{}
}

// hangs stands in for an ejection, which takes more failed requests than a small limit lets through.
func (p *places) hangs(limit int) bool {
	since := p.unanswered.Load()
	return since != nil && time.Since(*since) >= hangsAfter && p.clients.Taken() >= limit
}

// ticket is one request's search for room. It keeps to the version of the task that it has drawn. Otherwise the share of a version that
// hangs would go to the other one, and nobody would notice.
type ticket struct {
	x        *exchange
	drawn    *backend
	isSticky bool // the client's cookie names that task
	isTest   bool
	rules    choice

	// The last choice.
	to     *target
	chosen *backend
}

// ticketKind is equal for tickets that accept the same tasks.
type ticketKind struct {
	to       *target
	revision uint64
	onTrial  bool
	oldest   uint64
	ownTask  *backend
	// isTest leaves out the revisions that a test names, or anybody could make each waiting request a kind of its own.
	isTest bool
}

func (x *exchange) newTicket(drawn *backend, s session, tried []*backend) *ticket {
	t := &ticket{x: x, drawn: drawn, isSticky: s.task == drawn.cookie, isTest: x.isTest()}
	t.rules = choice{tried: tried, only: x.askedRevisions()}
	if s.version.isNew && drawn.revision >= s.version.canary {
		t.rules.oldest = s.version.canary
	}
	return t
}

func (t *ticket) kind() any {
	if len(t.rules.tried) > 0 {
		return t
	}

	to := t.x.to
	kind := ticketKind{to: to, revision: t.drawn.revision, onTrial: t.x.proxy.trialOf(to.service).covers(t.drawn), oldest: t.rules.oldest}
	kind.isTest = t.isTest
	if t.isSticky {
		kind.ownTask = t.drawn
	}
	return kind
}

// choose is queue.Request.Choose.
func (t *ticket) choose() (room *queue.Task, mayWait bool) {
	t.to = t.x.proxy.table.Load().find(t.x.host, t.x.in.URL.Path)
	if !t.isValid() {
		return nil, false
	}

	t.chosen = t.bestTask()
	if t.chosen == nil {
		return nil, false
	}

	// The counts may have changed while the request has waited.
	if t.x.wantsStream && !t.isSticky && t.roomAt(t.chosen) != nil {
		hasRoom := func(b *backend) bool { return t.roomAt(b) != nil }
		t.chosen = t.to.fewestStreams(t.chosen, t.currentRules(), hasRoom)
	}
	return t.roomAt(t.chosen), true
}

// isValid is false if the route or its limit has changed so that the request has to draw again.
func (t *ticket) isValid() bool {
	before, now := t.x.to, t.to
	if now == nil || t.x.placesAt(now, t.drawn) == 0 {
		return false
	}
	if now == before {
		return true
	}
	if now.Path != before.Path || now.service.traffic != before.service.traffic || now.service.learned != before.service.learned {
		return false
	}

	// A canary that was aborted or switched to gives all requests to one side.
	return now.service.Split == nil || divides(now.service.Split)
}

// roomAt returns nil if a task is full.
func (t *ticket) roomAt(b *backend) *queue.Task {
	switch {
	case t.isTest && b.places.test.Taken() == 0:
		return &b.places.test
	case b.places.clients.Taken() < t.x.placesAt(t.to, b):
		return &b.places.clients
	}
	return nil
}

func (t *ticket) currentRules() choice {
	rules := t.rules
	rules.trial = t.x.proxy.trialOf(t.to.service)
	return rules
}

// bestTask returns a task with room, else one that is worth waiting for, else nil.
func (t *ticket) bestTask() *backend {
	rules := t.currentRules()

	if own, _ := t.to.rotation.Load().withCookie(t.drawn.cookie); own != nil {
		if t.isSticky && !t.hangs(own, rules.trial) {
			return own
		}
		// While nobody has to wait, tasks get the same turns as without a limit.
		if !t.isSticky && t.roomAt(own) != nil && rules.admits(own) {
			return own
		}
	}

	side := t.to.poolOf(t.drawn)
	if near, _ := t.emptiest(side.near, rules); near != nil && t.roomAt(near) != nil {
		return near
	}

	// A task that is ejected or takes no connections offers no room while there is a sound one, however busy.
	return cmp.Or(t.emptiest(side.backends, rules))
}

// emptiest returns the best of the sound tasks of the drawn version, and the best of its others.
func (t *ticket) emptiest(tasks []*backend, rules choice) (sound, lastResort *backend) {
	onTrial := rules.trial.covers(t.drawn)

	for _, b := range tasks {
		switch {
		case rules.trial.covers(b) != onTrial, rules.excludes(b.revision), slices.Contains(rules.tried, b):
		case rules.admits(b):
			sound = t.emptier(sound, b)
		default:
			lastResort = t.emptier(lastResort, b)
		}
	}
	return sound, lastResort
}

func (t *ticket) emptier(best, b *backend) *backend {
	switch {
	case best == nil, t.roomAt(best) == nil:
		return b
	case t.roomAt(b) != nil && b.places.clients.Taken() < best.places.clients.Taken():
		return b
	}
	return best
}

func (t *ticket) hangs(b *backend, trial trial) bool {
	if trial.covers(b) {
		return false
	}

	// When a learned limit begins, every task seems to hang until it has worked off its backlog. All sessions would be lost.
	seemsStuck := t.to.MaxConcurrency > 0 && b.places.hangs(t.to.MaxConcurrency)
	return seemsStuck || b.record.ejection.Load().endsSessions()
}
