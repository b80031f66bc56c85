package agent

import (
	"slices"
	"testing"
	"time"

	"skein/manager/api"
)

// The managers hear of a delay when it has changed much, and never of a slow or a quick moment.
func TestDelayMeter(t *testing.T) {
	m, now := &delayMeter{}, time.Now()
	var told []uint32
	rounds := [][delayBeats]time.Duration{{1, 900, 900, 900, 900}, {80, 81, 300, 85, 90}, {2, 2, 2, 2, 2}, {100, 100, 100, 100, 100}, {200, 200, 200, 200, 200}}
	for _, trips := range append(rounds, make([][delayBeats]time.Duration, calmRounds+1)...) {
		for _, trip := range trips {
			beat := m.beat(now)
			if m.answered(&api.HeartbeatReply{Sequence: beat.Sequence}, now.Add(trip*time.Millisecond)); beat.Delay != nil {
				told = append(told, beat.Delay.Millis)
			}
		}
	}
	if want := []uint32{80, 200, 0}; !slices.Equal(told, want) {
		t.Errorf("told %v ms, want %v", told, want)
	}
}
