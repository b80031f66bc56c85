package backups

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// TestAStoppedStack has the words of TestScripts. The task never serves, so each dump that is tried fails.
func TestAStoppedStack(t *testing.T) {
	for _, tt := range []struct{ name, before, stopped, started string }{
		{"one more snapshot", "10m", "9h =00:05,01:00 ?", "? 4m ? 1m =00:05,01:00,09:15"},
		{"a snapshot while tasks may still be ending", "59m", "9h =00:05,01:00,02:00", "?"},
		{"retention pauses", "keep=1 10m", "9h =00:05,01:00", "5m =09:15"},
		{"dumps pause", "dump=pg_dumpall 1m", "9h ?", "4m ? 2m ?failed"},
		{"a failed snapshot is a problem", "10m cut", "9h ?broken", "?broken"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.labels[api.StackLabel] = "shop"
				w.play("to=nas lead " + tt.before)

				stop := project.Stop{Since: time.Now()}
				w.commit(stopstate.Records.Put("shop", stopstate.Record{Stop: stop, Stopped: []string{"db"}}))
				w.play(tt.stopped)

				w.commit(stopstate.Records.Put("shop", stopstate.Record{Stop: stop, Started: time.Now()}))
				w.play(tt.started + " stop")
			})
		})
	}
}

func TestARestoreIsKnownByItsStack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.labels[api.StackLabel] = "shop"
		w.HooksRunSince = func(store.ReadTx, string, time.Time) (_, _ []string) { return nil, nil }
		w.play("to=nas recreate lead 10m stop")
		r, err := w.planRestore(t.Context(), backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}})
		w.must(err)

		done := w.noteRestoring(r)
		if !w.IsRestoring("shop") || w.IsRestoring("blog") {
			t.Errorf("restores of %q, want one of shop", w.restoredStacks)
		}

		done()
		if w.IsRestoring("shop") {
			t.Error("the restore does not end")
		}
	})
}

func TestRunningTheBackupsOfAStoppedStack(t *testing.T) {
	all := backup.Selection{All: true}
	const refused = "a dump needs a running task"

	for _, tt := range []struct {
		name, before string
		selection    backup.Selection
		want         string
	}{
		{"a dump with a backup", "10m dump=pg_dumpall", all, "skipped, because stack shop is stopped"},
		{"a dump that has always failed", "dump=pg_dumpall 10m", all, refused},
		{"a dump by its name", "10m dump=pg_dumpall", backup.Selection{Volumes: []string{"data"}}, refused},
		{"a dump by its stack", "10m dump=pg_dumpall", backup.Selection{Stack: "shop"}, refused},
		{"a snapshot", "10m", all, "backed up"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.labels[api.StackLabel] = "shop"
				w.play("to=nas lead " + tt.before + " stop")
				w.commit(stopstate.Records.Put("shop", stopstate.Record{Stop: project.Stop{Since: time.Now()}, Stopped: []string{"db"}}))

				outcomes, err := w.runNow(t.Context(), feature.Request{}, tt.selection)
				w.must(err)
				if got := outcomes[0]; !strings.HasPrefix(got.Message, tt.want) || got.Failed != (tt.want == refused) {
					t.Errorf("got %+v, want %q", got, tt.want)
				}
			})
		})
	}
}
