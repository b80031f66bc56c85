package tasks

import (
	"cmp"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/runtime/image"
)

func TestDescribePull(t *testing.T) {
	for _, tt := range []struct {
		name     string
		progress image.Progress
		want     string
	}{
		{name: "size unknown", want: "pulling db:1 on c"},
		{name: "downloading", progress: image.Progress{Fetched: 45e6, Size: 120e6}, want: "pulling db:1 on c: 45 of 120 MB"},
		{name: "downloaded", progress: image.Progress{Fetched: 120e6, Size: 120e6}, want: "unpacking db:1 on c"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := describePull("r.example/team/db:1@sha256:ab", "c", tt.progress); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestDescribeCheck(t *testing.T) {
	refused := []*container.HealthcheckResult{{ExitCode: 7, Output: "0%\ncurl: refused\n"}}
	timedOut := []*container.HealthcheckResult{{ExitCode: -1, End: time.Time{}.Add(time.Minute)}}
	for _, tt := range []struct {
		name        string
		ended       bool
		health      container.Health
		shown, want string
	}{
		{name: "no probe yet", want: awaitingCheck},
		{name: "the first failure", health: container.Health{Log: refused}, want: "health check fails (exit code 7), waiting up to 50s: curl: refused"},
		{name: "a timeout", health: container.Health{Log: timedOut}, want: "health check fails (timeout), waiting up to 50s"},
		{name: "a later failure", health: container.Health{Log: refused}, shown: "the first", want: "the first"},
		{name: "a failure that counts", health: container.Health{Log: refused, FailingStreak: 1}, want: awaitingCheck},
		{name: "the first start is over", ended: true, health: container.Health{Log: refused}, shown: "the first", want: awaitingCheck},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := record.Container{Config: &container.Config{Healthcheck: &container.HealthConfig{Test: []string{"CMD", "curl"}}}}
			if !tt.ended {
				r.FirstStartPeriod = 50 * time.Second
			}

			if got := describeCheck(r, &tt.health, cmp.Or(tt.shown, awaitingCheck)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
