package data

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/health"
)

// TestForecastOfTheWaitForABoot: the database is on the leader, which dies a minute after all other daemons have restarted.
func TestForecastOfTheWaitForABoot(t *testing.T) {
	for _, test := range []struct {
		name     string
		every    string
		wantWait bool
	}{
		{name: "a snapshot was sent since", every: "10s"},
		{name: "none was", every: "10m", wantWait: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			database := layoutService{mounts: []mount.Mount{volumeAt(soloVolume, "/data")}, labels: standbyLabels("every="+test.every, "failover=30s", "max-loss=1h")}
			playLayout(t, layout{services: []layoutService{database}}, func(r layoutRun) {
				name := layoutServiceName(0)
				writer := func() (found *machine) {
					r.forEachContainer(name, func(m *machine, _ []*stored) { found = m })
					return found
				}

				source := writer()
				for _, m := range r.machines {
					if m != source {
						m.stop(false)
						m.start()
					}
				}
				time.Sleep(time.Minute)

				r.term.leases.NodeID = source.id
				r.forecaster.BootWaits = r.term.standbys.ForecastBootWaits
				forecast := r.forecasts()[name]
				saysWait := len(forecast.Risks) == 1 && forecast.Risks[0].Cause == health.RiskStandbyNotReady
				if saysWait != test.wantWait || forecast.Survives == test.wantWait {
					t.Errorf("the forecast is %+v", forecast)
				}

				r.resign()
				source.stop(true)
				r.elect()
				time.Sleep(2 * time.Minute)
				if waits := writer() == nil; waits != test.wantWait {
					t.Errorf("the failover waits: %v", waits)
				}

				time.Sleep(3 * time.Minute)
				if writer() == nil {
					t.Error("the database has not failed over")
				}
				source.start()
			})
		})
	}
}
