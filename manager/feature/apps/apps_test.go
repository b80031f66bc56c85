package apps

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/store"
)

func (v *verdict) summary() string {
	text := string(v.State)
	for _, r := range v.Reasons {
		text += " " + string(r.Code)
	}
	return text
}

func TestRequests(t *testing.T) {
	for _, c := range []struct {
		requests, errors uint64
		took             time.Duration
		want             string
	}{{0, 0, 0, ""}, {4, 4, time.Minute, ""}, {1000, 49, 0, ""}, {1000, 50, 0, "degraded requests"}, {10, 9, 0, "down requests"}} {
		v, counted := &verdict{}, route.Counters{Requests: c.requests, Errors: c.errors}
		counted.Latency.Observe(c.took)
		if v.requests(history{{Counters: counted}}); v.summary() != c.want {
			t.Errorf("%+v: %q", c, v.summary())
		}
	}
}

func TestRuns(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 30, 0, time.UTC)
	run := func(state string, minutes time.Duration) cronjob.Run {
		return cronjob.Run{State: state, Started: now.Add(-minutes * time.Minute), Ended: now}
	}
	for name, c := range map[string]struct {
		runs     []cronjob.Run
		deadline time.Duration
		want     string
	}{
		"failed, and tried again": {runs: []cronjob.Run{run(cronjob.Failed, 0), run(cronjob.Running, 0)}, want: "degraded job-failed"},
		"good again":              {runs: []cronjob.Run{run(cronjob.Failed, 0), run(cronjob.Succeeded, 0)}},
		"one is skipped":          {runs: []cronjob.Run{run(cronjob.Running, 1)}},
		"hangs":                   {runs: []cronjob.Run{run(cronjob.Running, 2), run(cronjob.Skipped, 0)}, want: "degraded job-hangs"},
		"always takes long":       {runs: []cronjob.Run{run(cronjob.Succeeded, 10), run(cronjob.Running, 20)}},
		"within its deadline":     {runs: []cronjob.Run{run(cronjob.Running, 20)}, deadline: time.Hour},
	} {
		settings, err := cronjob.Parse(map[string]string{cronjob.LabelSchedule: "* * * * *"})
		settings.Deadline = c.deadline
		v := &verdict{now: now}
		if v.runs(cronjob.Job{Settings: settings, Runs: c.runs}); v.summary() != c.want || err != nil {
			t.Errorf("%s: %q, %v", name, v.summary(), err)
		}
	}
}

func TestStateOfAStack(t *testing.T) {
	of := func(state health.State, labels map[string]string) *verdict {
		return &verdict{Service: health.Service{State: state, Wanted: 1}, svc: &store.Service{Spec: &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: labels}}}}
	}
	routed := map[string]string{route.Label: "a.test:80"}
	var got []health.State
	for _, services := range [][]*verdict{
		{of(health.Healthy, routed), of(health.Healthy, nil)},
		{of(health.Down, routed), of(health.Healthy, nil)},
		{of(health.Healthy, routed), of(health.Down, nil)},
		{of(health.Healthy, routed), of(health.Down, routed)},
		{of(health.Down, nil)},
	} {
		got = append(got, stateOf(services))
	}
	if fmt.Sprint(got) != "[healthy down degraded degraded down]" {
		t.Error(got)
	}
}

func TestOneVolumeWithoutABackup(t *testing.T) {
	now := time.Now()
	of := func(backups ...time.Time) *verdict {
		return &verdict{backups: backups, svc: &store.Service{Spec: &swarm.ServiceSpec{}}}
	}
	services := map[string]*verdict{"web": of(), "files": of(now, now.Add(time.Hour))}
	if got := group(services, nil)[0].LastBackup; !got.Equal(now) {
		t.Errorf("last backup %v, want %v", got, now)
	}
	services["db"] = of(time.Time{})
	if got := group(services, nil)[0].LastBackup; !got.IsZero() {
		t.Errorf("last backup %v, though the database has none", got)
	}
}

func TestRefusalsAreHealthy(t *testing.T) {
	for _, status := range []int{401, 404} {
		v, counted := &verdict{}, route.Counters{Requests: 100}
		for range counted.Requests {
			counted.Statuses.Observe(status)
		}
		if v.requests(history{{Counters: counted}}); v.summary() != "" || v.Traffic.Statuses[status] != 100 {
			t.Errorf("%d: %q, %v", status, v.summary(), v.Traffic)
		}
	}
}
