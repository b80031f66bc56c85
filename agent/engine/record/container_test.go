package record

import (
	"testing"
	"time"
)

func TestGraceLeft(t *testing.T) {
	now := time.Now()

	for _, tt := range []struct {
		name         string
		signaledAt   time.Time
		period, want time.Duration
	}{
		{name: "no signal yet", period: time.Minute, want: time.Minute},
		{name: "a part has passed", signaledAt: now.Add(-20 * time.Second), period: time.Minute, want: 40 * time.Second},
		{name: "it is over", signaledAt: now.Add(-time.Hour), period: time.Minute, want: 0},
		{name: "the clock was set back", signaledAt: now.Add(time.Hour), period: time.Minute, want: time.Minute},
		{name: "it has no end", signaledAt: now.Add(-time.Hour), period: -time.Second, want: -time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := (State{StopSignaledAt: tt.signaledAt}).GraceLeft(tt.period, now); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
