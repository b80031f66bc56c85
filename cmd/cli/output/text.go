package output

import (
	"strings"
	"time"

	"github.com/docker/go-units"

	"skein/manager/api/printable"
)

// Line makes text of users safe for one line of a terminal: control characters become escapes such as \x1b.
func Line(s string) string { return printable.Line(s) }

// Text is Line, but keeps line ends and tabs.
func Text(s string) string { return printable.Text(s) }

// Time is a time as tables show it: "5 minutes ago", "in 2 hours", or nothing for the zero time.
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

// Duration is a duration as tables show it: to the second, or to the millisecond if it is shorter.
func Duration(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// Bytes is an amount of memory as tables show it: "1.5GiB".
func Bytes[N int64 | uint64](n N) string { return units.BytesSize(float64(n)) }
