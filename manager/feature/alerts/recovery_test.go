package alerts

import (
	"testing"
	"time"

	"skein/manager/api/recoverypb"
	"skein/manager/dispatcher/clones"
	"skein/manager/feature/apps"
)

func TestRecoveriesAndClones(t *testing.T) {
	for _, c := range []struct {
		kind string
		view apps.LeaderView
	}{
		{"recovery", apps.LeaderView{Recovery: recoverypb.Status{Rival: &recoverypb.Rival{Manager: "10.0.0.9:2377"}}}},
		{"recovery", apps.LeaderView{Recovery: recoverypb.Status{Living: []string{"n"}}}},
		{"recovery", apps.LeaderView{Recovery: recoverypb.Status{Kept: []recoverypb.Kept{{Node: "n", Service: "db"}}}}},
		{"cloned-node", apps.LeaderView{Clones: []clones.Clone{{NodeID: "n"}}}},
	} {
		simulate(t, func(w *world) {
			calm := apps.LeaderView{Recovery: recoverypb.Status{Waiting: []string{"n"}}}
			w.view = calm
			w.term(time.Minute)
			w.view = c.view
			w.term(2*tick, "firing "+c.kind)
			w.view = calm
			w.term(time.Minute, "resolved "+c.kind)
		})
	}
}
