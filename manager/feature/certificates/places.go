package certificates

import (
	"context"
	"time"

	"skein/runtime/backoff"
)

const (
	maxJobs = 4   // that work at once, which spreads the orders of a large deploy
	maxOpen = 100 // jobs in all, with those that wait for the CA

	// The pauses between two polls of the CA.
	firstPoll = 250 * time.Millisecond
	maxPoll   = 30 * time.Second
	// maxAskedPoll bounds the Retry-After of an answer that is no refusal: some CAs ask for a day, and are done in seconds.
	maxAskedPoll = 5 * time.Second
)

// places bound the jobs that work.
type places struct {
	taken chan struct{} // capacity maxJobs
	freed chan struct{} // capacity 1: another job may start
}

func newPlaces() places { return places{make(chan struct{}, maxJobs), make(chan struct{}, 1)} }

func (p places) take() bool {
	select {
	case p.taken <- struct{}{}:
		return true
	default:
		return false
	}
}

func (p places) free() {
	<-p.taken
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

// pause waits before the next poll. If that is long, another job has the place meanwhile.
func (j *job) pause(ctx context.Context) error {
	d := max(j.poll, min(time.Until(j.ca.retryAt), maxAskedPoll))
	j.poll = min(j.poll*3/2, maxPoll)
	if d >= time.Second {
		j.places.free()
		defer func() { j.places.taken <- struct{}{} }() // when the term ends, all others free theirs
	}
	return backoff.Sleep(ctx, d)
}
