package alerts

import (
	"slices"
	"testing"
	"time"

	"skein/manager/api/health"
)

func TestOpenConnectionsShowThatUsersAreServed(t *testing.T) {
	monitored := answering(400, "")
	crowded := answering(400, "")
	crowded.clients = slices.Repeat([]clients{{every: 1, status: 400, took: 50 * time.Millisecond}}, 40)
	for name, c := range map[string]struct {
		behaviour
		open, goodMinutes int
		down              bool
	}{
		"only WebSockets and a monitor":     {behaviour: monitored, open: 1},
		"nobody is connected":               {behaviour: monitored, down: true},
		"the open ones are being refused":   {behaviour: crowded, open: 3, down: true},
		"its pages have worked and are not": {behaviour: monitored, open: 5, goodMinutes: 6, down: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				w.judge.Open = func(string) int { return c.open }
				if c.down {
					newShop(w, 1).live(phase{well, c.goodMinutes, nil}, phase{c.behaviour, 3, nil}, phase{c.behaviour, 2, w.has(health.Refuses)})
				} else {
					newShop(w, 1).live(phase{c.behaviour, 5, w.isHealthy})
				}
			})
		})
	}
}
