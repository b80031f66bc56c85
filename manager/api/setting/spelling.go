package setting

import (
	"errors"
	"math"
	"strings"
	"time"

	"skein/manager/api/printable"
)

const (
	on  = "on"
	off = "off"
	day = 24 * time.Hour
)

var errDuration = errors.New("want a duration such as 30s, 15m, 2h or 7d")

// ParseDuration is time.ParseDuration with days of 24 hours, which come first: 7d, 1.5d, 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	number, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, errDuration
		}
		return d, nil
	}
	// Package time reads the number, as hours, so that it has the same grammar as before any other unit.
	asHours, err := time.ParseDuration(number + "h")
	if err != nil || strings.Trim(number, "0123456789.") != "" {
		return 0, errDuration
	}
	remainder, err := time.ParseDuration("0s" + rest)
	if err != nil || asHours > (math.MaxInt64-remainder)/24 {
		return 0, errDuration
	}
	return 24*asHours + remainder, nil
}

// WithoutDays rewrites a duration that has days so that time.ParseDuration reads it. It returns any other text as it is.
func WithoutDays(text string) string {
	if !strings.Contains(text, "d") {
		return text
	}
	d, err := ParseDuration(text)
	if err != nil {
		return text
	}
	return printable.ExactDuration(d)
}

// scheduleWithoutDays is WithoutDays for "@every 7d".
func scheduleWithoutDays(text string) string {
	words := strings.Fields(text)
	if len(words) != 2 || words[0] != "@every" {
		return text
	}
	return strings.Replace(text, words[1], WithoutDays(words[1]), 1)
}

// onOrOff returns "on" or "off" for the words that people and YAML have for them, and any other text as it is.
func onOrOff(text string) string {
	switch strings.ToLower(text) {
	case on, "true", "yes":
		return on
	case off, "false", "no":
		return off
	}
	return text
}

// IsOn reports whether a text is one of the spellings of on.
func IsOn(text string) bool { return onOrOff(text) == on }

// IsOff reports whether a text is one of the spellings of off.
func IsOff(text string) bool { return onOrOff(text) == off }
