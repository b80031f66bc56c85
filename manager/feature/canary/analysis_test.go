package canary

import (
	"testing"
	"time"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/store/canarystate"
)

func requestsTaking(count uint64, latency time.Duration) route.Counters {
	counters := route.Counters{Requests: count}
	for range count {
		counters.Latency.Observe(latency)
	}
	return counters
}

func TestTooSlow(t *testing.T) {
	const fast, limit, slow = 10 * time.Millisecond, 100 * time.Millisecond, time.Second
	tests := []struct {
		name             string
		limit, old, next time.Duration
		requests         uint64
		endOfStep        bool
		want             bool
	}{
		{name: "within the limit", limit: limit, old: fast, next: 3 * fast, requests: 100},
		{name: "over the limit", limit: limit, old: fast, next: slow, requests: 40, want: true},
		{name: "no limit is set", old: fast, next: slow, requests: 100},
		{name: "few requests during a step", limit: limit, old: fast, next: slow, requests: 39},
		{name: "few requests at its end", limit: limit, old: fast, next: slow, requests: 1, endOfStep: true, want: true},
		{name: "no requests at its end", limit: limit, old: fast, endOfStep: true},
		{name: "both versions are slow", limit: limit, old: slow, next: slow, requests: 100},
		{name: "much slower than a slow old version", limit: limit, old: slow, next: 3 * slow, requests: 100, want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			counted := sample{stable: requestsTaking(100, test.old), next: requestsTaking(test.requests, test.next)}

			fault := counted.tooSlow(&rollout.Settings{MaxLatency: test.limit}, test.endOfStep)
			if got := fault != ""; got != test.want {
				t.Errorf("too slow: %v (%q), want %v", got, fault, test.want)
			}
		})
	}
}

func TestSampleOf(t *testing.T) {
	// Revision 0 has the requests that found no task. They belong to neither version.
	traffic := route.Traffic{Revisions: map[uint64]route.Counters{0: {Requests: 1000}, 1: {Requests: 1}, 2: {Requests: 10}, 3: {Requests: 100}}}
	tests := []struct {
		name              string
		old, next         []uint64
		wantOld, wantNext uint64
	}{
		{name: "one revision each", old: []uint64{2}, next: []uint64{3}, wantOld: 10, wantNext: 100},
		{name: "two old revisions", old: []uint64{1, 2}, next: []uint64{3}, wantOld: 11, wantNext: 100},
		{name: "two new revisions", old: []uint64{1}, next: []uint64{2, 3}, wantOld: 1, wantNext: 110},
		{name: "the new version has had no request", old: []uint64{3}, next: []uint64{4}, wantOld: 100},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := sampleOf(traffic, canarystate.State{Old: test.old, New: test.next}, time.Time{})
			if got.stable.Requests != test.wantOld || got.next.Requests != test.wantNext {
				t.Errorf("got %d old and %d new requests, want %d and %d", got.stable.Requests, got.next.Requests, test.wantOld, test.wantNext)
			}
		})
	}
}
