package health

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
)

type passesFrom time.Time

func (p passesFrom) Probe(context.Context, record.Container, []string, time.Duration) *container.HealthcheckResult {
	if time.Now().Before(time.Time(p)) {
		return &container.HealthcheckResult{ExitCode: 1}
	}
	return &container.HealthcheckResult{}
}

func TestEarlyProbes(t *testing.T) {
	const s, never = time.Second, time.Hour
	for _, c := range []struct {
		name, task                     string
		passes, listens, startInterval time.Duration
		want                           container.HealthStatus
		from, to                       time.Duration
	}{
		{"at once", "t", 0, 0, 0, container.Healthy, 0, minEarlyPause},
		{"slow", "t", 70 * s, 0, 0, container.Healthy, 70 * s, 72 * s},
		{"early failures do not count", "t", never, 0, 0, container.Unhealthy, 90 * s, 90 * s},
		{"a database that sets itself up", "t", 0, 5 * s, 0, container.Healthy, 5 * s, 6 * s},
		{"a worker with the image of a server", "t", 0, never, 0, container.Healthy, 30 * s, 30 * s},
		{"with a start interval", "t", 0, 0, 5 * s, container.Healthy, 30 * s, 30 * s},
		{"standalone", "", 0, 0, 0, container.Healthy, 30 * s, 30 * s},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun, changed := time.Now(), make(chan container.HealthStatus, 1)
			r := record.Container{Task: c.task, Config: &container.Config{}, State: record.State{StartedAt: begun}}
			r.Config.Healthcheck = &container.HealthConfig{Test: []string{"CMD", "check"}, StartInterval: c.startInterval}
			r.Config.ExposedPorts = network.PortSet{network.MustParsePort("5432"): {}}
			_, run := New(t.Context(), Config{
				Container: r, Prober: passesFrom(begun.Add(c.passes)), Paused: func() bool { return false },
				Listens: func() bool { return time.Since(begun) >= c.listens }, Changed: func(s container.HealthStatus) { changed <- s }, StreakChanged: func() {},
				ShortageExcuses: func(time.Time) bool { return false },
			})
			go run()
			if got, after := <-changed, time.Since(begun); got != c.want || after < c.from || after > c.to {
				t.Errorf("%s: %s after %v, want %s after %v to %v", c.name, got, after, c.want, c.from, c.to)
			}
		})
	}
}
