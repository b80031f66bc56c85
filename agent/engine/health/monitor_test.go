package health

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

func TestFailuresDuringAShortage(t *testing.T) {
	// A probe passes (+), fails (-), or fails during a shortage (s).
	tests := []struct {
		name       string
		probes     string
		retries    int
		want       container.HealthStatus
		wantStreak int
	}{
		{name: "no shortage", probes: "+---", retries: 3, want: container.Unhealthy, wantStreak: 3},
		{name: "a long shortage", probes: "+ssssss", retries: 3, want: container.Healthy, wantStreak: 1},
		{name: "a single retry", probes: "+sss", retries: 1, want: container.Healthy, wantStreak: 1},
		{name: "it recovers", probes: "+sss-+", retries: 3, want: container.Healthy},
		{name: "it stays broken", probes: "+sss--", retries: 3, want: container.Unhealthy, wantStreak: 3},
		{name: "earlier failures stand", probes: "+--sss-", retries: 3, want: container.Unhealthy, wantStreak: 3},
		{name: "it was unhealthy before", probes: "+---s", retries: 3, want: container.Unhealthy, wantStreak: 3},
		{name: "it has never passed", probes: "ssss", retries: 3, want: container.Starting, wantStreak: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var probe rune
			monitor, _ := New(t.Context(), Config{
				Container:       record.Container{Config: &container.Config{}},
				ShortageExcuses: func(time.Time) bool { return probe == 's' },
			})

			for _, probe = range test.probes {
				result := &container.HealthcheckResult{ExitCode: -1}
				if probe == '+' {
					result.ExitCode = 0
				}
				monitor.record(result, test.retries, false)
			}

			if got := monitor.Report(); got.Status != test.want || got.FailingStreak != test.wantStreak {
				t.Errorf("%s after %d failures, want %s after %d", got.Status, got.FailingStreak, test.want, test.wantStreak)
			}
		})
	}
}
