package backups

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/feature"
)

// newDumpingWorld has made dumps at 00:05, 01:00 and 02:00, and keeps two. It is 02:30.
func newDumpingWorld(t *testing.T) *world {
	w := newWorld(t)
	report := &api.TaskReport{TaskId: api.TaskID("db", 1, "", 1), NodeId: "n", State: uint32(api.TaskRunning)}
	w.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
	w.dumpBytes(8000)
	w.play(`dump=["dump"] keep=2 lead 150m =01:00,02:00 ?`)
	return w
}

func (w *world) dumpBytes(size int) {
	content := make([]byte, size)
	rand.Read(content)
	w.dump(content)
}

func (w *world) dump(content []byte) {
	w.node.mu.Lock()
	defer w.node.mu.Unlock()
	w.node.dump = content
}

func (w *world) wantSuccess(outcomes []backup.Outcome, err error) {
	w.t.Helper()
	if err != nil || len(outcomes) != 1 || outcomes[0].Failed {
		w.t.Fatalf("%+v, %v", outcomes, err)
	}
}

// dataAt selects the backup of an hour of the first day.
func dataAt(hour int) backup.Selection {
	return backup.Selection{Volumes: []string{"data"}, At: time.Now().UTC().Truncate(day).Add(time.Duration(hour) * time.Hour)}
}

func TestAnEmptyDumpPushesOutNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDumpingWorld(t)
		var empty bytes.Buffer
		w.must(gzip.NewWriter(&empty).Close())
		w.dump(empty.Bytes())
		w.play("5h =01:00,02:00 ?gzip stop")

		statuses, err := w.status(t.Context(), feature.Request{})
		w.must(err)
		if problem := statuses[0].Problem; strings.Count(problem, "node n:") != 1 {
			t.Errorf("got %q, want only the node that ran the command", problem)
		}
	})
}

func TestAShrunkDumpIsAProblemUntilAFullOneIsVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDumpingWorld(t)
		w.dumpBytes(10)
		w.play("4h =02:00,03:00,05:00,06:00 ?shrunk stop lead ?shrunk")

		list, err := w.listBackups(t.Context(), feature.Request{})
		w.must(err)
		for _, b := range list {
			if isKept := clock(b.Time) == "02:00"; isKept != (b.Shrink != nil) {
				t.Errorf("%s is listed with the shrink %v", b.File, b.Shrink)
			}
		}

		newest := backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}}
		if outcomes, _ := w.verifyNow(t.Context(), feature.Request{}, newest); !outcomes[0].Failed {
			t.Errorf("the fourth small dump has passed: %+v", outcomes)
		}
		w.wantSuccess(w.verifyNow(t.Context(), feature.Request{}, backup.Restore{Selection: dataAt(6)}))
		w.play("?kept")

		w.dumpBytes(8000)
		w.play("3h =02:00,03:00,06:00,08:00,09:00 ?kept")
		w.wantSuccess(w.verifyNow(t.Context(), feature.Request{}, newest))
		w.play("? 1h =09:00,10:00 ? stop")
	})
}

func TestRemovingTheKeptDumpAcceptsTheNewSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDumpingWorld(t)
		w.dumpBytes(10)
		w.play("keep=4 1h =01:00,02:00,03:00 ?02:00:00")

		inexact := dataAt(2)
		inexact.At = inexact.At.Add(time.Second)
		for _, sel := range []backup.Selection{inexact, {Volumes: []string{"data"}}, {All: true, At: dataAt(2).At}} {
			if outcomes, err := w.removeBackup(t.Context(), feature.Request{}, sel); err == nil {
				t.Errorf("%+v has removed %+v", sel, outcomes)
			}
		}

		// The dump of 01:00 is as large, and must not be kept in its place.
		w.wantSuccess(w.removeBackup(t.Context(), feature.Request{}, dataAt(2)))
		w.play("=01:00,03:00 ? 1h ?")
		w.wantSuccess(w.verifyNow(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}}))
		w.play("3h =04:00,05:00,06:00,07:00 ? stop")

		isMark := func(file string) bool { return strings.HasPrefix(file, string(backup.Accepted)) }
		if files := slices.Collect(maps.Keys(w.node.files)); slices.ContainsFunc(files, isMark) {
			t.Errorf("the mark has outlasted the backups before it: %v", files)
		}
	})
}

func TestADrillRemovesNoBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDumpingWorld(t)
		w.play("restored")
		if outcomes, err := w.removeBackup(t.Context(), feature.Request{}, dataAt(2)); err != nil || !outcomes[0].Failed {
			t.Errorf("%+v, %v: want a refusal", outcomes, err)
		}
		w.play("=01:00,02:00 stop")
	})
}

func TestWhichVerificationEndsAFailure(t *testing.T) {
	for _, test := range []struct {
		name  string
		hour  int
		check []string
		ends  bool
	}{
		{name: "of the backup that has failed", hour: 2, ends: true},
		{name: "of the newest", hour: 4, ends: true},
		{name: "of an earlier one", hour: 1},
		{name: "with another check", hour: 2, check: []string{"true"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.play("lead 90m shrink 1h")
				_, err := w.verifyNow(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}})
				w.must(err)
				w.play("2h ?--at")

				w.wantSuccess(w.verifyNow(t.Context(), feature.Request{}, backup.Restore{Selection: dataAt(test.hour), Check: test.check}))
				if !test.ends {
					w.play("?--at stop")
					return
				}

				statuses, err := w.status(t.Context(), feature.Request{})
				w.must(err)
				if got := statuses[0]; got.Problem != "" || got.Verified.IsZero() {
					t.Errorf("the problem is %q, and the last pass was at %v", got.Problem, got.Verified)
				}

				// The backup of 01:00 is the last one with the data.
				w.play("keep=1 1h")
				if got := w.node.times(); !strings.HasPrefix(got, "01:00,02:00,") {
					t.Errorf("backups of %s are left", got)
				}
				w.play("stop")
			})
		})
	}
}
