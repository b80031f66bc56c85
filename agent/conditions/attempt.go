package conditions

import (
	"context"
	"time"
)

// answerWait is how long a check waits for an operation before it leaves the result to its next call.
const answerWait = 500 * time.Millisecond

// attempt runs an operation that may hang for ever, such as a write to a disk, one call at a time.
type attempt struct {
	operation func(context.Context) error
	result    chan error // nil: no call is under way
	lastPoll  time.Time
	// waited is for how long the call under way has had no result. Time in which this process did not run is left out: a starved or
	// suspended daemon must not blame what it could not listen to.
	waited time.Duration
}

// poll starts the operation unless it is still under way, and returns its result if that comes soon.
func (a *attempt) poll(ctx context.Context) (done bool, err error) {
	if a.result == nil {
		result := make(chan error, 1)
		go func() { result <- a.operation(ctx) }()
		a.result = result
		a.waited = 0
		a.lastPoll = time.Now()
	}
	select {
	case err := <-a.result:
		a.result = nil
		return true, err
	case <-ctx.Done():
	case <-time.After(answerWait):
	}
	a.waited += min(time.Since(a.lastPoll), checkEvery)
	a.lastPoll = time.Now()
	return false, nil
}
