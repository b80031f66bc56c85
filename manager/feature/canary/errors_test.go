package canary

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/answers"
	"skein/manager/store"
)

func TestTooManyErrors(t *testing.T) {
	// These are the counts of one second.
	healthy := route.Counters{Requests: 10}
	failing := route.Counters{Requests: 10, Errors: 8}
	oneError := route.Counters{Requests: 10, Errors: 1}
	comparisonOff := map[string]string{"skein.compare-answers": "off"}

	tests := []struct {
		name         string
		old, next    route.Counters
		seconds      int
		baseline     answers.Count
		labels       map[string]string
		hasMaxErrors bool
		endOfStep    bool
		want         bool
	}{
		{name: "both versions are healthy", old: healthy, next: healthy, seconds: 20},
		{name: "only the new version fails", old: healthy, next: failing, seconds: 20, want: true},
		{name: "both versions fail", old: failing, next: failing, seconds: 20},
		{name: "the comparison is off", old: healthy, next: failing, seconds: 20, labels: comparisonOff},
		{name: "max-errors overrides off", old: healthy, next: failing, seconds: 20, labels: comparisonOff, hasMaxErrors: true, want: true},
		{name: "one error at the end of a step", old: healthy, next: oneError, seconds: 1, endOfStep: true},
		{name: "one error over max-errors during a step", old: healthy, next: oneError, seconds: 1, hasMaxErrors: true},
		{name: "one error over max-errors at its end", old: healthy, next: oneError, seconds: 1, hasMaxErrors: true, endOfStep: true, want: true},
		{name: "nothing is known of the old version", next: failing, seconds: 20, want: true},
		{name: "the old version failed before the switch", next: failing, seconds: 20, baseline: answers.Count{Requests: 100, Failed: 80}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			now := time.Unix(0, 0)
			seen := &observation{baseline: test.baseline, literal: test.hasMaxErrors}
			for range test.seconds {
				now = now.Add(time.Second)
				seen.answers.Samples = append(seen.answers.Samples, answers.Sample{At: now, Old: test.old, New: test.next})
			}
			seen.heard = now

			service := &store.Service{Spec: &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: test.labels}}}
			canary := review{svc: service, set: &rollout.Settings{MaxErrors: 2}, seen: seen, now: now}

			fault := canary.tooManyErrors(test.endOfStep)
			if got := fault != ""; got != test.want {
				t.Errorf("too many errors: %v (%q), want %v", got, fault, test.want)
			}
		})
	}
}
