package store

import (
	"context"
	"time"

	"skein/runtime/backoff"
)

// The managers' one rule for a transaction that has lost a race.
const (
	maxTries = 100
	// A refusal comes after the winner was applied here, so the first repeats need no pause. Later ones are part of a crowd.
	triesWithoutPause = 10
)

// Repeat calls try again while isRace accepts its error, up to a limit and until ctx ends. It returns the last error of try.
func Repeat(ctx context.Context, isRace func(error) bool, try func() error) error {
	pauses := backoff.Doubling{First: time.Millisecond, Max: 50 * time.Millisecond, Jitter: 1}
	for tries := 1; ; tries++ {
		err := try()
		if err == nil || !isRace(err) || tries == maxTries {
			return err
		}

		var pause time.Duration
		if tries >= triesWithoutPause {
			pause = pauses.Next()
		}
		if backoff.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// UpdateRetrying is Update, and runs f on a new view if the transaction has lost a race. An error of f is final, whatever its kind.
func (s *Store) UpdateRetrying(ctx context.Context, f func(WriteTx) error) error {
	var refusal error
	isRace := func(err error) bool { return refusal == nil && LostRace(err) }

	return Repeat(ctx, isRace, func() error {
		_, err := s.Update(ctx, func(tx WriteTx) error {
			refusal = f(tx)
			return refusal
		})
		return err
	})
}
