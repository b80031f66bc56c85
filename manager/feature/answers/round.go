package answers

import (
	"context"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// This file sends test requests. A look at the site runs inside a view of the store, so it can only ask for them.

const (
	// testWait is how long a change pauses for test requests. A later look takes slow answers.
	testWait = 100 * time.Millisecond
	// A route that fails before the change is asked again, so that a blip does not pass for a site that was down.
	triesBefore = 4
	retryBefore = 600 * time.Millisecond
)

// side is whom a test request asks.
type side int

const (
	beforeChange side = iota
	oldVersion
	newVersion
	newRoute
)

type test struct {
	route     route.Status
	side      side
	revisions []uint64 // nil: any task may answer
	stage     stage
	answer    diagnose.TestAnswer
}

// round is the test requests of one service. They go one after another, so that they trip no rate limit.
type round struct {
	tests []test
	nodes []*store.Node
	// onlyWitness says that no clients show whether the service is up, so the change waits for retries.
	onlyWitness bool
	// decidesDown says that the service counts as down before the change if these tests fail. The change waits for them, since behind
	// a front server a late one reaches the new version, whose errors would then prevent its own rollback.
	decidesDown bool

	answered chan test     // has room for all; tests that no node took are left out
	retrying chan struct{} // gets a value at the first retry
	done     chan struct{}
}

func (s *Site) queue(tests []test, nodes []*store.Node) *round {
	r := &round{tests: tests, nodes: nodes, answered: make(chan test, len(tests)), retrying: make(chan struct{}, 1), done: make(chan struct{})}
	s.queued = append(s.queued, r)
	return r
}

func (r *round) send(ctx context.Context, source Source) {
	defer close(r.done)
	for _, t := range r.tests {
		var telling bool
		for try := 1; ; try++ {
			t.answer, telling = source.ask(ctx, r.nodes, t)
			mayBeBlip := t.side == beforeChange && SymptomOfTest(t.answer) == health.Requests
			if !mayBeBlip || try == triesBefore {
				break
			}
			if len(r.retrying) == 0 {
				r.retrying <- struct{}{}
			}
			if backoff.Sleep(ctx, retryBefore) != nil {
				return
			}
		}
		// Such a route is redirected by Skein itself, also while its certificate is still to come.
		awaitsCertificate := !t.answer.Reached && t.route.HTTPS == route.HTTPSAlways
		if telling && !awaitsCertificate {
			r.answered <- t
		}
	}
}

// take returns the answers that have come, and whether those were the last.
func (r *round) take() (answered []test, over bool) {
	select {
	case <-r.done:
		over = true
	default:
	}
	for len(r.answered) > 0 {
		answered = append(answered, <-r.answered)
	}
	return answered, over
}

func (r *round) await(ctx context.Context, deadline time.Time) {
	select {
	case <-r.done:
	case <-ctx.Done():
	case <-time.After(time.Until(deadline)):
	}
}

// Send sends the test requests that Open or Look has asked for, and gives them a moment. If there were any, it returns true, and the
// caller looks again before it commits: its writes may replace the version that is to be asked.
func (s *Site) Send(ctx context.Context) bool {
	rounds := s.queued
	s.queued = nil
	began := time.Now()
	for _, r := range rounds {
		s.sending.Go(func() { r.send(s.lifetime, s.source) })
	}
	for _, r := range rounds {
		r.await(ctx, began.Add(testWait))
		if r.decidesDown || r.onlyWitness && len(r.retrying) > 0 {
			r.await(ctx, began.Add(triesBefore*retryBefore))
		}
	}
	return len(rounds) > 0
}
