package engine

import (
	"testing"
	"time"

	"skein/agent/engine/record"
	"skein/runtime"
)

func TestEndedWithMachine(t *testing.T) {
	for _, tt := range []struct {
		name   string
		code   int
		uptime time.Duration
		want   bool
	}{
		{"a power cut", runtime.UnknownExit, time.Minute, true},
		{"a reboot", 143, time.Minute, true},
		{"a crash before it", 1, time.Minute, false},
		{"only the supervisor has died", runtime.UnknownExit, 2 * time.Hour, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			state := record.State{StartedAt: time.Now().Add(-time.Hour)}
			if got := endedWithMachine(state, runtime.Exit{Code: tt.code}, tt.uptime); got != tt.want {
				t.Errorf("got %t", got)
			}
		})
	}
}
