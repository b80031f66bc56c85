package data

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
)

// TestFollowTheForecast does what each fix says until the service survives. Then it kills the machine, and reads the data.
// Folders, and several volumes in one standby copy, need real nodes: see TestFolderBecomesAVolume in test/data.
func TestFollowTheForecast(t *testing.T) {
	type advice struct {
		says   string
		follow func(*layoutService)
		scales []uint64 // by hand, before the deploy
	}
	const setting = `"x-skein: {standby: {every: 1m, failover: 30s}}"`
	var (
		named = []mount.Mount{volumeAt(soloVolume, "/files")}

		addStandby  = advice{says: "add " + setting + " to volume solo", follow: func(s *layoutService) { s.labels = standbyLabels("every=1m", "failover=30s") }}
		addFailover = advice{says: `add "failover: 30s"`, follow: func(s *layoutService) { s.labels[volume.LabelStandby+".solo.failover"] = "30s" }}
		relax       = advice{says: "or relax", follow: func(s *layoutService) { s.constraint = "" }}
		restart     = advice{says: "set the restart condition", follow: func(s *layoutService) { s.noRestart = false }}
		oneReplica  = advice{says: `run "skein scale app_a=1"`, scales: []uint64{1}, follow: func(s *layoutService) { s.replicas = 1 }}
		giveName    = advice{says: "mount a new named volume at /files, which takes over the files, and add " + setting, follow: func(s *layoutService) {
			s.mounts = named
			addStandby.follow(s)
		}}
	)

	for _, test := range []struct {
		name    string
		service layoutService
		scaled  []uint64
		steps   []advice
	}{
		{name: "named", service: layoutService{mounts: named}, steps: []advice{addStandby}},
		{name: "manual", service: layoutService{mounts: named, labels: standbyLabels()}, steps: []advice{addFailover}},
		{name: "pinned", service: layoutService{mounts: named, constraint: "node.hostname==n1"}, steps: []advice{relax, addStandby}},
		{name: "never restarted", service: layoutService{mounts: named, noRestart: true}, steps: []advice{restart, addStandby}},
		{name: "anonymous", service: withUploads(1), steps: []advice{giveName}},
		{name: "scaled", service: withUploads(1), scaled: []uint64{3}, steps: []advice{oneReplica, giveName}},
	} {
		t.Run(test.name, func(t *testing.T) {
			playLayout(t, layout{services: []layoutService{test.service}}, func(r layoutRun) {
				_, written := r.firstReplica()
				r.scaleThrough(test.scaled...)

				for _, step := range test.steps {
					risks := r.forecasts()["app_a"].Risks
					if len(risks) != 1 || !strings.Contains(risks[0].Fix, step.says) {
						t.Errorf("want the advice %q in %+v", step.says, risks)
					}
					r.scaleThrough(step.scales...)
					step.follow(&test.service)
					r.redeploy(test.service)
				}
				if forecast := r.forecasts()["app_a"]; !forecast.Survives || forecast.StartsEmpty != nil {
					t.Errorf("after all advice: %+v", forecast)
				}

				home, _ := r.firstReplica()
				home.stop(true)
				time.Sleep(4 * time.Minute)
				if _, found := r.firstReplica(); len(found) == 0 || !slices.Equal(found, written) {
					t.Errorf("without %s it finds %v, want %v", home.host, found, written)
				}
			})
		})
	}
}
