package alerts

import (
	"testing"
	"time"

	"skein/manager/api/route"
	"skein/manager/diagnose"
)

// The manual states these times for a site with one request a second. The clock is virtual.
func TestTimeUntilARequestsAlert(t *testing.T) {
	const healthyMinutes = 6
	site := func(status int, took time.Duration, test diagnose.TestAnswer) behaviour {
		return behaviour{clients: []clients{{every: 1, status: status, took: took, front: true}}, test: test}
	}
	healthy := site(200, 0, frontPage)

	for _, c := range []struct {
		name   string
		broken behaviour
	}{
		{"server errors", site(500, 0, diagnose.TestAnswer{Status: 500})},
		{"hang", site(route.ClientGone, 10*time.Second, diagnose.TestAnswer{})},
		{"redirect loop", site(301, 0, diagnose.TestAnswer{Status: 301, Loops: true})},
		{"400", site(400, 0, diagnose.TestAnswer{Status: 400})},
		{"403", site(403, 0, diagnose.TestAnswer{Status: 403})},
		{"404", site(404, 0, diagnose.TestAnswer{Status: 404})},
	} {
		t.Run(c.name, func(t *testing.T) {
			// The fault begins at different points between the leader's readings.
			for _, offset := range []time.Duration{0, 10 * time.Second, 20 * time.Second} {
				simulate(t, func(w *world) {
					s := newShop(w, 1)
					began := time.Now().Add(healthyMinutes*time.Minute + offset)
					w.eachSecond = func() {
						if time.Now().Before(began) {
							s.serve(healthy, 0)
						} else {
							s.serve(c.broken, 0)
						}
					}
					w.work((healthyMinutes + 5) * time.Minute)

					sent := w.sentTo("chat")
					if len(sent) != 1 {
						w.t.Fatalf("sent %+v, want one alert", sent)
					}
					took := sent[0].FiredAt.Sub(began)
					w.t.Logf("fired after %v", took)
					if took < 2*time.Minute || took > 3*time.Minute {
						w.t.Error("want two to three minutes")
					}
				})
			}
		})

		t.Run(c.name+" for only a minute", func(t *testing.T) {
			simulate(t, func(w *world) {
				newShop(w, 1).live(phase{healthy, healthyMinutes, nil}, phase{c.broken, 1, nil}, phase{healthy, 4, nil})
				if sent := w.sentTo("chat"); len(sent) > 0 {
					w.t.Errorf("sent %+v", sent)
				}
			})
		})
	}
}
