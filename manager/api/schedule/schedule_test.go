package schedule

import (
	"strings"
	"testing"
	"time"
)

func TestNextAndLast(t *testing.T) {
	const layout = "2006-01-02T15:04"
	for _, c := range []struct{ expr, zone, times string }{ // in UTC; the first is the start
		{"30 2 * * *", "Europe/Berlin", "2027-03-27T00:00 2027-03-27T01:30 2027-03-28T01:00 2027-03-29T00:30"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-30T12:00 2027-10-31T00:30 2027-11-01T01:30"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31T01:10 2027-11-01T01:30"},
		{"30 * * * *", "Europe/Berlin", "2027-10-31T00:00 2027-10-31T00:30 2027-10-31T01:30 2027-10-31T02:30"},
		{"@hourly", "Europe/Berlin", "2027-03-27T23:30 2027-03-28T00:00 2027-03-28T01:00 2027-03-28T02:00"},
		{"0 12 * * *", "Europe/Berlin", "2040-12-30T00:00 2040-12-30T11:00 2040-12-31T11:00 2041-01-01T11:00"},
		{"0 0 29 2 *", "America/New_York", "2027-01-01T00:00 2028-02-29T05:00 2032-02-29T05:00"},
		{" 0  0 13 *\tfri", "", "2027-01-07T00:00 2027-01-08T00:00 2027-01-13T00:00 2027-01-15T00:00"},
		{"@every 20m", "", "2027-01-01T00:05 2027-01-01T00:20 2027-01-01T00:40"},
	} {
		s, err := Parse(c.expr, c.zone)
		if err != nil {
			t.Fatal(err)
		}
		times := strings.Fields(c.times)
		start, _ := time.Parse(layout, times[0])
		at := start
		for _, want := range times[1:] {
			if at = s.Next(at); at.Format(layout) != want {
				t.Errorf("%q from %s: got %v, want %s", c.expr, times[0], at, want)
			}
			if last := s.Last(start.AddDate(-9, 0, 0), at.Add(time.Minute)); !last.Equal(at) {
				t.Errorf("%q: the last is %v, want %v", c.expr, last, at)
			}
		}
	}
}

func TestRefused(t *testing.T) {
	for _, c := range [][3]string{
		{"", "", "want minute"}, {"* * * * * *", "", "want minute"}, {"0 0 30 2 *", "", "never comes"}, {"@every 1ms", "", "whole seconds"},
		{"TZ=UTC * * * * *", "", "of its own"}, {"@daily", "Local", "unknown"}, {"@daily", "../x", "unknown"},
	} {
		if _, err := Parse(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("*/5 1-3 L * mon", uint32(1_800_000_000))
	f.Fuzz(func(t *testing.T, expr string, unix uint32) {
		if s, err := Parse(expr, "Australia/Lord_Howe"); err == nil {
			at := time.Unix(int64(unix), 0)
			if next := s.Next(at); !next.IsZero() && !next.After(at) {
				t.Errorf("after %v comes %v", at, next)
			}
		}
	})
}
