package alerts

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/route"
)

func TestQueueConditions(t *testing.T) {
	served := []clients{{every: 1, status: 200}}
	leaving := clients{every: 1, status: route.ClientGone, took: 3 * time.Second}
	calm := behaviour{clients: served, test: frontPage, queue: route.Counters{Arrivals: 1, Completed: 1}}

	for _, c := range []struct {
		name    string
		clients []clients
		queue   route.Counters
		code    health.Code
		state   health.State
		says    string
	}{
		{"nearly all are shed", served, route.Counters{Arrivals: 50, Completed: 1, Shed: 49}, health.Overloaded, health.Degraded, "overloaded"},
		{"visitors leave", []clients{served[0], leaving}, route.Counters{Arrivals: 3, Completed: 2, LeftQueue: 1}, health.Overloaded, health.Degraded, "overloaded"},
		{"nothing is completed", nil, route.Counters{Arrivals: 5, Shed: 5}, health.Hangs, health.Down, "hang"},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				holds := func() {
					if got := w.agreed(); len(got) != 1 || got[0].Code != c.code || got[0].State != c.state {
						w.t.Errorf("conditions %+v, want %s and %s", got, c.code, c.state)
					}
				}
				bad := behaviour{clients: c.clients, queue: c.queue}

				s := newShop(w, 1)
				s.live(phase{calm, 2, w.isHealthy}, phase{bad, 1, nil}, phase{bad, 3, holds})
				s.live(phase{bad, 1, nil}, phase{bad, 2, holds}, phase{calm, 3, nil}, phase{calm, 1, w.isHealthy})

				sent := w.sentTo("chat")
				if kindsAndStates(sent) != "firing requests, resolved requests" || !strings.Contains(sent[0].Message, c.says) {
					w.t.Errorf("sent %+v", sent)
				}
			})
		})
	}
}

func TestAFewShedRequestsAreNoOverload(t *testing.T) {
	simulate(t, func(w *world) {
		busy := behaviour{queue: route.Counters{Arrivals: 101, Requests: 100, Completed: 100, Shed: 1}}
		newShop(w, 1).live(phase{busy, 3, w.isHealthy})
	})
}
