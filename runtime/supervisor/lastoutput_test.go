package supervisor

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAnUpgradeAwaitsTheLastOutput(t *testing.T) {
	tests := []struct {
		name        string
		hasEnded    bool
		clientNeeds time.Duration
		wantWait    time.Duration
	}{
		{name: "a running process is handed over", clientNeeds: time.Hour},
		{name: "the client of an ended one finishes", hasEnded: true, clientNeeds: time.Second, wantWait: time.Second},
		{name: "a client that does not read", hasEnded: true, clientNeeds: time.Hour, wantWait: lastOutputLimit},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &server{}
				s.sessions = newHalt()
				s.attached = map[*session]bool{}

				x := &session{srv: s, p: &process{out: s.newOutput("exec", false)}}
				x.begin()
				if test.hasEnded {
					x.p.out.finish()
				}
				defer time.AfterFunc(test.clientNeeds, func() { close(x.over) }).Stop()

				begun := time.Now()
				s.awaitLastOutput()
				if waited := time.Since(begun); waited != test.wantWait {
					t.Errorf("waited %v, want %v", waited, test.wantWait)
				}
			})
		})
	}
}
