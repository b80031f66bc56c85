package backups

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
)

func (w *world) planOfData(r backup.Restore) volume.Plan {
	w.t.Helper()
	r.Volumes = []string{"data"}
	plans, err := w.answerPlan(w.t.Context(), feature.Request{}, r)
	w.must(err)
	return plans[0]
}

func (w *world) backUpData() {
	w.t.Helper()
	outcomes, err := w.runNow(w.t.Context(), feature.Request{}, backup.Selection{Volumes: []string{"data"}})
	if err != nil || outcomes[0].Failed {
		w.t.Fatal(outcomes, err)
	}
}

func TestEachPrintedTimeSelectsItsBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		random := rand.New(rand.NewPCG(1, 2))
		printed := map[string]string{} // by file
		for range 30 {
			time.Sleep(time.Millisecond + time.Duration(random.Int64N(int64(time.Second))))
			w.backUpData()
			plan := w.planOfData(backup.Restore{})
			verified, err := w.verifyNow(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}})
			w.must(err)
			statuses, err := w.status(t.Context(), feature.Request{})
			w.must(err)
			printed[plan.Point.Files()[0]] = fmt.Sprintln(plan.Point, plan.Loss, verified[0].Message, volume.ExactTime(statuses[0].Last))
		}
		for file, text := range printed {
			times := regexp.MustCompile(`\d{4}-\S+Z`).FindAllString(text, -1)
			if len(times) != 4 {
				t.Fatalf("want four times in %s", text)
			}
			for _, shown := range times {
				at, err := time.Parse(time.RFC3339, shown)
				w.must(err)
				got := w.planOfData(backup.Restore{Selection: backup.Selection{At: at}}).Point
				if got == nil || got.Files()[0] != file {
					t.Errorf("%s was printed for %s, and selects %v", shown, file, got)
				}
			}
		}
	})
}

func TestTheStatusHasTheTimeOfTheSnapshot(t *testing.T) {
	started := time.Date(2026, 5, 1, 3, 0, 0, 0, time.UTC)
	name := backup.Name{Kind: backup.Volume, Subject: "data", Time: started.Add(time.Second), Cluster: "c"}
	var s state
	s.end(backup.Run{Started: started, Files: []string{name.File()}})
	if got := s.lastBackup(); !got.Equal(name.Time) {
		t.Errorf("got %v, want %v", got, name.Time)
	}
}

func TestBackupsOfAnotherClusterAreNamedAndNotChosen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.backUpData()
		for file, content := range maps.Clone(w.node.files) {
			name, _ := backup.ParseName(file)
			name.Cluster = "former"
			name.Facts.Identity = "0123abcd"
			name.Time = name.Time.Add(time.Hour)
			delete(w.node.files, file)
			w.node.files[name.File()] = content
		}
		const flag = "--cluster former"
		if plan := w.planOfData(backup.Restore{}); !strings.Contains(plan.Refusal, flag) {
			t.Errorf("without a backup of its own: %+v", plan)
		}
		w.backUpData()
		plan := w.planOfData(backup.Restore{})
		if plan.Refusal != "" || nameOf(plan.Point.Members[0]).Cluster != "c" || !plan.Risky() || !strings.Contains(fmt.Sprint(plan.Notes), flag) {
			t.Errorf("with a backup of its own: %+v", plan)
		}
		plan = w.planOfData(backup.Restore{Selection: backup.Selection{Cluster: "former"}})
		if plan.Refusal != "" || nameOf(plan.Point.Members[0]).Cluster != "former" {
			t.Errorf("with %s: %+v", flag, plan)
		}
		listed, err := w.volumeHistory(t.Context(), feature.Request{Query: map[string][]string{"name": {"data"}}})
		if err != nil || listed.Points[0].Cluster != "former" {
			t.Errorf("the history is %v: %v", listed, err)
		}
	})
}

func TestIntoNeedsAnotherVolumeThatExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.backUpData()
		for _, into := range []string{"data", "mistyped", "/etc"} {
			if plan := w.planOfData(backup.Restore{Into: into}); plan.Refusal == "" {
				t.Errorf("--into %s is accepted", into)
			}
		}
	})
}

func TestNoFilesAreRestoredBesideADumpThatTheyDoNotFit(t *testing.T) {
	db := &job{service: &store.Service{}}
	r := restoration{jobOf: map[string]*job{"pg": db, "wal": db, "logs": db, "uploads": {service: &store.Service{}}}}
	r.found.History = []volume.Point{{Kind: volume.LivePoint, State: volume.Ready, Members: []volume.Member{{Name: "pg"}}}}
	loaded := backup.Outcome{Subjects: []string{"pg", "wal"}}
	failed := backup.Outcome{Subjects: []string{"pg"}, Failed: true}
	for _, test := range []struct {
		load             backup.Outcome
		volumes          string
		refused, skipped bool
	}{
		{loaded, "wal", false, true},
		{loaded, "logs", false, false},
		{loaded, "wal logs", true, false},
		{failed, "wal", true, false},
		{failed, "uploads", false, false},
	} {
		plan := volume.Plan{Volumes: strings.Fields(test.volumes)}
		r.yieldToLoad(&plan, test.load)
		if (plan.Refusal != "") != test.refused || (plan.Skipped != "") != test.skipped {
			t.Errorf("%s after %+v: %+v", test.volumes, test.load, plan)
		}
	}
}

func TestWhatTheRestoreOfAStackTakes(t *testing.T) {
	uploads := volume.UnnamedName("web", 1, "/unwritten")
	for _, test := range []struct {
		name, steps, saved, want string
	}{
		{"an anonymous volume that has started empty", "default; web @/unwritten", uploads, "restored"},
		{"no setting covers it", "cache v to=nas; web @/unwritten", uploads, "named"},
		{"backups are off", "default; web v enabled=off", "v", "named"},
		{"another stack's folder", "default; beta_web /beta/up; web /beta/up", "/beta/up", "named"},
		{"another stack's anonymous volume", "default; default beta; beta_web @/unwritten", volume.UnnamedName("beta_web", 1, "/unwritten"), ""},
		{"its service is gone", "default; web @/unwritten; rm web", uploads, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.HooksRunSince = func(store.ReadTx, string, time.Time) (_, _ []string) { return nil, nil }
			w.runService("pg", "shop_pg")
			for step := range strings.SplitSeq(test.steps, "; ") {
				w.changeShop(strings.Fields(step))
			}
			name := backup.Name{Kind: backup.Volume, Subject: test.saved, Host: "n", Time: time.Unix(1e9, 0), Cluster: "c"}
			w.node.files[name.File()] = []byte("archive")

			plans, err := w.answerPlan(t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Stack: "shop"}})
			w.must(err)

			got := ""
			for _, plan := range plans {
				switch {
				case !slices.Contains(plan.Volumes, test.saved):
				case plan.Refusal != "":
					got = "refused"
				case plan.Skipped != "":
					got = "named"
				default:
					got = "restored"
				}
			}
			if got != test.want {
				t.Errorf("got %q, want %q: %+v", got, test.want, plans)
			}
		})
	}
}
