// Package schedule reads cron expressions, and finds their times in a time zone.
package schedule

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // every manager must know the zone, whatever its host has installed

	cron "github.com/netresearch/go-cron"
)

// Schedule is a series of times.
type Schedule struct {
	every  time.Duration // or:
	fields cron.Schedule // on a clock without a zone
	zone   *time.Location
	hourly bool // it has times in every hour
}

// Parse reads five fields as in a crontab, a word such as "@daily", or "@every 10m". An empty zone is UTC.
func Parse(expr, zone string) (Schedule, error) {
	loc, err := time.LoadLocation(zone)
	if err != nil || zone == "Local" {
		return Schedule{}, fmt.Errorf("time zone %.100q is unknown: want a name such as Europe/Berlin", zone)
	}
	words := strings.Fields(expr)
	expr = strings.Join(words, " ")
	if text, ok := strings.CutPrefix(expr, "@every "); ok {
		every, err := time.ParseDuration(text)
		if err != nil || every < time.Second || every%time.Second != 0 {
			return Schedule{}, fmt.Errorf("schedule %.100q: want whole seconds, such as @every 90s or @every 2h", expr)
		}
		return Schedule{every: every}, nil
	}
	if strings.Contains(expr, "TZ=") {
		return Schedule{}, fmt.Errorf("schedule %.100q: the time zone is a setting of its own", expr)
	}
	fields, err := cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom).Parse(expr)
	if err != nil {
		return Schedule{}, fmt.Errorf(`schedule %.100q: %w: want minute, hour, day, month and weekday, such as "30 2 * * *"`, expr, err)
	}
	if fields.Next(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return Schedule{}, fmt.Errorf("schedule %.100q names a day that never comes", expr)
	}
	return Schedule{fields: fields, zone: loc, hourly: expr == "@hourly" || len(words) > 1 && words[1] == "*"}, nil
}

// Next returns the first time after t, or the zero time if there is none. Intervals count from 1970, so all managers agree on them.
//
// When clocks change, a schedule for every hour goes on by real time. Any other has each time of day once: the first of two, and at the
// moment of the change if it is skipped.
func (s Schedule) Next(t time.Time) time.Time {
	if step := int64(s.every / time.Second); step > 0 {
		return time.Unix((t.Unix()/step+1)*step, 0).UTC()
	}
	for within := t; ; {
		start, end := within.In(s.zone).ZoneBounds()
		offset := s.offset(within)
		clock := t.UTC().Add(offset)
		if before := start.Add(-time.Second); !s.hourly && !start.IsZero() {
			// Go on from the last time of day that the old offset had.
			if last := before.UTC().Add(s.offset(before)); t.Before(start) || clock.Before(last) {
				clock = last
			}
		}
		next := s.fields.Next(clock)
		if next.IsZero() {
			return next
		}
		if next = next.Add(-offset); next.Before(start) {
			return start.UTC()
		}
		if end.IsZero() || next.Before(end) {
			return next
		}
		if !end.After(within) { // package time ends leap years a day early
			end = end.Add(24 * time.Hour)
			if next.Before(end) {
				return next
			}
		}
		t, within = end.Add(-time.Second), end
	}
}

// Last returns the last time after since and not after now, or the zero time if there is none.
func (s Schedule) Last(since, now time.Time) (last time.Time) {
	for low, high := since, now; ; { // by halves: there may be millions
		next := s.Next(low)
		if next.IsZero() || next.After(high) {
			return last
		}
		last, low = next, next
		middle := low.Add(high.Sub(low) / 2)
		if later := s.Next(middle); later.IsZero() || later.After(high) {
			high = middle
		} else {
			low = middle
		}
	}
}

func (s Schedule) offset(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}
