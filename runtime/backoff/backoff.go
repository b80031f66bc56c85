// Package backoff has the pauses between attempts. It imports nothing of Skein, so that every part may use it.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Doubling is a series of pauses: First, twice that, and so on up to Max. It is not safe for concurrent use.
type Doubling struct {
	First, Max time.Duration
	// Jitter, from 0 to 1, is the largest share by which chance shortens a pause, so that many who failed together do not retry in step.
	Jitter float64

	taken int
}

// At returns the pause that has n others before it, for callers that count their attempts themselves.
func (d Doubling) At(n int) time.Duration {
	n = max(n, 0)
	pause := d.Max
	if d.First <= d.Max>>n { // this way round, nothing overflows
		pause = d.First << n
	}
	return pause - time.Duration(d.Jitter*rand.Float64()*float64(pause))
}

// Next returns the next pause of the series.
func (d *Doubling) Next() time.Duration {
	d.taken++
	return d.At(d.taken - 1)
}

// Reset begins the series anew.
func (d *Doubling) Reset() { d.taken = 0 }

// Sleep waits for d. If ctx ends before, or has ended, it returns ctx's error.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
