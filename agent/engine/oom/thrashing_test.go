package oom

import (
	"slices"
	"testing"
	"time"
)

func TestThrashDetector(t *testing.T) {
	stalls := func(seconds int, millis time.Duration) []time.Duration {
		return slices.Repeat([]time.Duration{millis}, seconds)
	}

	tests := []struct {
		name          string
		isExhausted   bool
		stalledMillis []time.Duration // in each second
		wantAt        []int           // seconds
	}{
		{"a machine that thrashes", true, stalls(22, 900), []int{15, 18, 21}},
		{"a task at its own limit, or free swap", false, stalls(30, 900), nil},
		{"a full machine that works", true, stalls(30, 200), nil},
		{"two peaks", true, slices.Concat(stalls(14, 900), stalls(14, 0), stalls(14, 900)), nil},
		{"one calm second", true, slices.Concat(stalls(10, 900), stalls(1, 0), stalls(6, 900)), []int{17}},
		{"the victim comes back", true, slices.Concat(stalls(15, 900), stalls(20, 0), stalls(3, 900)), []int{15, 38}},
		{"a later shortage", true, slices.Concat(stalls(15, 900), stalls(60, 0), stalls(15, 900)), []int{15, 90}},
		{"a kernel that counts no stalls", true, stalls(30, 0), nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			now := pressure{at: time.Now(), stalled: time.Hour}
			detector := thrashDetector{isExhausted: func() bool { return test.isExhausted }, last: now}

			var got []int
			for i, millis := range test.stalledMillis {
				now.at = now.at.Add(time.Second)
				now.stalled += millis * time.Millisecond
				if detector.needsVictim(now) {
					got = append(got, i+1)
				}
			}

			if !slices.Equal(got, test.wantAt) {
				t.Errorf("victims after %v seconds, want %v", got, test.wantAt)
			}
		})
	}
}

func TestPauseBetweenReadings(t *testing.T) {
	tests := []struct {
		name       string
		isCounted  bool
		sinceStall time.Duration
		want       time.Duration
	}{
		{"a calm machine", true, time.Minute, 5 * time.Second},
		{"a recent stall", true, 59 * time.Second, time.Second},
		{"a kernel that counts no stalls", false, time.Hour, time.Second},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			detector := thrashDetector{isExhausted: func() bool { return false }}
			now := pressure{at: time.Now(), stalled: time.Millisecond, isCounted: test.isCounted}
			detector.needsVictim(now)

			now.at = now.at.Add(test.sinceStall)
			detector.needsVictim(now)

			if got := detector.pause(); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
