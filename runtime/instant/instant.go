// Package instant has min and max for times. It imports nothing of Skein, so that every part may use it.
package instant

import (
	"slices"
	"time"
)

// Earliest returns the earliest of one or more times.
func Earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// Latest returns the latest of one or more times.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// FirstDue returns the earlier of two due times, of which a zero one means never.
func FirstDue(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
