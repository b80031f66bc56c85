package standbys

import (
	"testing"
	"time"
)

func TestBootDeadline(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	started := now.Add(-time.Minute)
	deadline := started.Add(5 * time.Minute)

	for _, test := range []struct {
		name           string
		snapshot, want time.Time
	}{
		{name: "a snapshot from before the start", snapshot: started.Add(-time.Second), want: deadline},
		{name: "a snapshot since", snapshot: started.Add(time.Second)},
		{name: "the clock was set back", snapshot: now.Add(time.Hour), want: deadline},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := bootDeadline(started, test.snapshot, now); !got.Equal(test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
