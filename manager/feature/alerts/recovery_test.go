package alerts

import (
	"testing"
	"time"

	"skein/manager/api/recoverypb"
	"skein/manager/dispatcher/clones"
)

func TestRecoveriesAndClones(t *testing.T) {
	for _, c := range []struct {
		kind string
		doubles
	}{
		{"recovery", doubles{recovery: recoverypb.Status{Rival: &recoverypb.Rival{Manager: "10.0.0.9:2377"}}}},
		{"recovery", doubles{recovery: recoverypb.Status{Living: []string{"n"}}}},
		{"recovery", doubles{recovery: recoverypb.Status{Kept: []recoverypb.Kept{{Node: "n", Service: "db"}}}}},
		{"cloned-node", doubles{clones: []clones.Clone{{NodeID: "n"}}}},
	} {
		simulate(t, func(w *world) {
			calm := doubles{recovery: recoverypb.Status{Waiting: []string{"n"}}}
			now := calm
			w.Recovery = func() recoverypb.Status { return now.recovery }
			w.Clones = func() []clones.Clone { return now.clones }
			w.term(time.Minute)
			now = c.doubles
			w.term(2*tick, "firing "+c.kind)
			now = calm
			w.term(time.Minute, "resolved "+c.kind)
		})
	}
}
