package health

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

// slowApp is a container that sets itself up. Its times count from begun, and zero means never.
type slowApp struct {
	begun                   time.Time
	listens, closes, passes time.Duration
	probeTakes              time.Duration
	exitCode, lookupCode    int
}

func (a slowApp) reached(at time.Duration) bool { return at > 0 && time.Since(a.begun) >= at }

func (a slowApp) isListening() bool { return a.reached(a.listens) && !a.reached(a.closes) }

func (a slowApp) Probe(_ context.Context, _ record.Container, cmd []string, _ time.Duration) *container.HealthcheckResult {
	if strings.HasPrefix(cmd[2], "command -v curl ") {
		return &container.HealthcheckResult{ExitCode: a.lookupCode}
	}
	if a.reached(a.passes) {
		return &container.HealthcheckResult{}
	}

	start := time.Now()
	time.Sleep(a.probeTakes)
	return &container.HealthcheckResult{Start: start, End: time.Now(), ExitCode: cmp.Or(a.exitCode, 1)}
}

func TestFirstStart(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name             string
		app              slowApp
		startPeriod, age time.Duration
		healthy          bool
		after            time.Duration
	}{
		{name: "a migration", app: slowApp{listens: 95 * s, passes: 115 * s}, healthy: true, after: 120 * s},
		{name: "a worker that passes late", app: slowApp{passes: 95 * s}, healthy: true, after: 100 * s},
		{name: "a worker that never passes", after: 320 * s},
		{name: "a wrong path", app: slowApp{listens: s}, after: 30 * s},
		{name: "all retries are left once it listens", app: slowApp{listens: 95 * s}, after: 120 * s},
		{name: "the port closes again", app: slowApp{listens: 95 * s, closes: 105 * s}, after: 120 * s},
		{name: "the port opens during a probe", app: slowApp{listens: 11 * s, probeTakes: 2 * s}, after: 48 * s},
		{name: "the file's period outlasts the port", app: slowApp{listens: s}, startPeriod: 95 * s, after: 120 * s},
		{name: "the file's period is longer", startPeriod: 595 * s, after: 620 * s},
		{name: "a new daemon", age: 200 * s, after: 120 * s},
		{name: "timeouts", app: slowApp{exitCode: -1, probeTakes: 10 * s}, after: 360 * s},
		{name: "no exec", app: slowApp{exitCode: -1}, after: 30 * s},
		{name: "not executable", app: slowApp{exitCode: 126}, after: 30 * s},
		{name: "not found", app: slowApp{exitCode: 127}, after: 30 * s},
		{name: "not found behind exit 1", app: slowApp{lookupCode: 127}, after: 30 * s},
		{name: "the lookup fails", app: slowApp{lookupCode: -1}, after: 320 * s},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app := tt.app
				app.begun = time.Now()
				r := record.Container{FirstStartPeriod: 300 * s, Config: &container.Config{}}
				r.State.StartedAt = app.begun.Add(-tt.age)
				r.Config.Healthcheck = &container.HealthConfig{
					Test:     []string{"CMD-SHELL", "curl -f localhost || exit 1"},
					Interval: 10 * s, StartInterval: 10 * s, Timeout: 10 * s, StartPeriod: tt.startPeriod,
				}

				ctx, stop := context.WithTimeout(t.Context(), time.Hour)
				defer stop()
				monitor, run := New(ctx, Config{
					Container: r, Prober: app, ListensItself: app.isListening,
					Paused:          func() bool { return false },
					Changed:         func(container.HealthStatus) { stop() },
					StreakChanged:   func() {},
					FirstStartEnded: func() { r.FirstStartPeriod = 0 },
					ShortageExcuses: func(time.Time) bool { return false },
				})
				run()

				healthy := monitor.status() == container.Healthy
				if after := time.Since(app.begun); healthy != tt.healthy || after != tt.after {
					t.Errorf("%s after %v, want healthy=%v after %v", monitor.status(), after, tt.healthy, tt.after)
				}
				if r.InFirstStart() {
					t.Error("a new daemon would resume the first start")
				}
			})
		})
	}
}

func TestNeededProgram(t *testing.T) {
	for _, tt := range []struct{ name, shell, line, want string }{
		{name: "exit 1", line: "curl -f 'http://localhost/?a&b' 2>&1 || exit 1", want: "curl"},
		{name: "a path", shell: "bash", line: " ./bin/check||false\n", want: "./bin/check"},
		{name: "a pipe", line: "curl localhost | grep -q ok", want: "curl"},
		{name: "both are needed", line: "curl localhost && test -e /up || exit 1", want: "curl"},
		{name: "a fallback", line: "curl localhost || wget localhost || exit 1"},
		{name: "two commands", line: "source /env; check"},
		{name: "two lines", line: "source /env\ncheck"},
		{name: "an assignment", line: "PATH=/opt check || exit 1"},
		{name: "a variable", line: "$CHECK || exit 1"},
		{name: "no shell", shell: "python", line: "import app"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := neededProgram([]string{cmp.Or(tt.shell, "/bin/sh"), "-c", tt.line}); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
