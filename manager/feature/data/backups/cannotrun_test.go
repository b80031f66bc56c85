package backups

import (
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/store/stopstate"
)

// TestCannotRunAgreesWithARun has the words of TestScripts.
func TestCannotRunAgreesWithARun(t *testing.T) {
	for _, test := range []struct {
		name, script    string
		isStopped, want bool
	}{
		{name: "a snapshot"},
		{name: "a snapshot of a stopped stack", isStopped: true},
		{name: "a dump of a stopped stack", script: "dump=pg_dumpall", isStopped: true, want: true},
		{name: "the node is down", script: "down", want: true},
		{name: "the target is on hold", script: "restored", want: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.labels[api.StackLabel] = "shop"
				w.play("to=nas lead 10m stop " + test.script)
				if test.isStopped {
					w.commit(stopstate.Records.Put("shop", stopstate.Record{Stop: project.Stop{Since: time.Now()}, Stopped: []string{"db"}}))
				}

				statuses, err := w.status(t.Context(), feature.Request{})
				w.must(err)
				outcomes, err := w.runNow(t.Context(), feature.Request{}, backup.Selection{Volumes: []string{"data"}})

				hasFailed := err != nil || outcomes[0].Failed
				if statuses[0].CannotRun != test.want || hasFailed != test.want {
					t.Errorf("CannotRun is %v, want %v; the run ends with %+v, %v", statuses[0].CannotRun, test.want, outcomes, err)
				}
			})
		})
	}
}
