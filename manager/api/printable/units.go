package printable

import (
	"strings"
	"time"

	"github.com/docker/go-units"
)

// Time is a time for people: "5 minutes ago", "in 2 hours", or nothing for the zero time.
func Time(t time.Time) string {
	switch d := time.Since(t); {
	case t.IsZero():
		return ""
	case d < 0:
		return "in " + strings.ToLower(units.HumanDuration(-d))
	default:
		return units.HumanDuration(d) + " ago"
	}
}

// Duration is a duration for people: to the second, or to the millisecond if it is shorter.
func Duration(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// ExactDuration is a duration as people write it in a file: 24h for 24h0m0s. Labels of services get this spelling too, so it must not change.
func ExactDuration(d time.Duration) string {
	switch text := d.String(); {
	case d == 0:
		return text
	case d%time.Hour == 0:
		return strings.TrimSuffix(text, "0m0s")
	case d%time.Minute == 0:
		return strings.TrimSuffix(text, "0s")
	default:
		return text
	}
}

// Bytes is an amount of memory for people: "1.5GiB".
func Bytes[N int64 | uint64](n N) string { return units.BytesSize(float64(n)) }
