package oom

import (
	"slices"
	"testing"
	"time"
)

func TestThrashDetector(t *testing.T) {
	tests := []struct {
		name          string
		isExhausted   bool
		stalledMillis []time.Duration // in each second
		wantAt        []int           // seconds
	}{
		{"a machine that thrashes", true, []time.Duration{900, 900, 900, 900, 900, 900, 900}, []int{3, 6}},
		{"a task at its own limit, or free swap", false, []time.Duration{900, 900, 900, 900}, nil},
		{"a full machine that works", true, []time.Duration{200, 200, 200, 200}, nil},
		{"two peaks", true, []time.Duration{900, 900, 0, 900, 900}, nil},
		{"a kernel that counts no stalls", true, []time.Duration{0, 0, 0, 0}, nil},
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
