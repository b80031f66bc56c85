// Package aligned makes periodic work of a process fall due at the same moments. Waking an idle process costs more than most of what it
// then does. It imports nothing of Skein, so that every part may use it.
package aligned

import "time"

// Next returns the time until the clock next shows a multiple of period: more than 0, at most period. Messages to the leader use
// NextTurn instead, or it would get those of all nodes at once.
func Next(period time.Duration) time.Duration { return untilMultiple(time.Now(), period) }

func untilMultiple(from time.Time, period time.Duration) time.Duration {
	return period - time.Duration(uint64(from.UnixNano())%uint64(period))
}

// After is time.After for that time.
func After(period time.Duration) <-chan time.Time { return time.After(Next(period)) }
