package backups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/metric"
	"skein/manager/feature"
	"skein/manager/store"
)

// A backup is overdue when the schedule's next time after it has come too, but not sooner than minOverdue.
const minOverdue = 15 * time.Minute

// Statuses tells how all backups are doing. Lists, alerts, metrics and doctor say what it says.
func Statuses(tx store.ReadTx, now time.Time) []backup.Status {
	list := []backup.Status{}
	for _, j := range jobs(tx) {
		for i, p := range j.policies {
			s := backup.Status{Kind: j.kind(), Name: p.Volume, Stack: j.stack(), Target: j.To, Schedule: j.Schedule, Keep: p.Keep.String()}
			if j.service != nil {
				s.Service = j.service.Name
			}
			if err := store.Try(func() { j.describe(tx, &s, states.Get(tx, j.keys()[i]).Value, now) }); err != nil {
				s.Problem = err.Error()
			}
			list = append(list, s)
		}
	}
	return list
}

func (j *job) describe(tx store.ReadTx, s *backup.Status, st state, now time.Time) {
	s.Last, s.Verified, s.Runs = st.lastBackup(), st.Verify.Good, st.Runs
	s.Proof = st.Proof
	s.CannotRun = j.cannotRun(tx)
	if s.Name == j.Volume { // The sum is that of all volumes of the job.
		s.Spared = st.Spared
		s.Shrinks = st.Shrinks
	}
	t, err := findTarget(tx, j.To)
	if err != nil {
		s.Problem = err.Error()
		return
	}
	if t.held(tx) {
		s.Problem = feature.HeldAdvice
		return
	}
	s.Next = j.nextSave(tx, st)
	due := j.due(tx, st)
	verifyWasRemoved := !j.verifiesBySchedule() && !st.VerifyUnscheduled

	// A volume may have been emptied on purpose, but a command that has failed unnoticed looks just like a smaller dump.
	shrunkDump := slices.IndexFunc(st.Shrinks, func(s backup.Shrink) bool { return s.Dump })

	switch {
	case st.Save.Error != "" && !j.wasCutOffByStop(tx, st):
		s.Problem = "the last backup has failed: " + st.Save.Error
	case !due.IsZero() && now.After(due.Add(minOverdue)) && now.After(after(j.Schedule, j.Timezone, due)):
		s.Problem = fmt.Sprintf("the backup that was due at %s is overdue: backups to %s are too slow or stuck, so check that target and its --limit", due.UTC().Format(time.RFC3339), j.To)
	case t.hasRemovedNode(tx):
		// The last good backup may have been on that node, so its time alone would give a false sense of safety.
		s.Problem = fmt.Sprintf(`a node of target %s has left the cluster, with the backups on its disk: `+
			`name the target's nodes again with "skein backup target set --node NODE", and then run "skein backup run --all"`, j.To)
	case shrunkDump >= 0:
		s.Problem = st.Shrinks[shrunkDump].String()
	case st.Verify.Error != "" && !verifyWasRemoved:
		s.Problem = "the last verification has failed: " + st.Verify.Error
	case st.Unremoved != "":
		s.Problem = st.Unremoved
	}
}

func (b *Backups) status(_ context.Context, r feature.Request) (list []backup.Status, _ error) {
	err := b.Store.View(func(tx store.ReadTx) {
		list = Statuses(tx, time.Now())
		if r.Query.Has("unprotected") {
			list = append(list, unprotected(tx)...)
		}
	})
	return list, err
}

// Collect adds the metrics of backups.
func Collect(set *metric.Set, tx store.ReadTx) {
	seconds := func(t time.Time) float64 { return float64(max(0, t.Unix())) }
	for _, s := range Statuses(tx, time.Now()) {
		labels := []string{"kind", string(s.Kind), "name", s.Name, "target", s.Target}
		set.Add("skein_backup_ok", "1 unless a backup has failed, is overdue or is held.", metric.Bool(s.Problem == ""), labels...)
		set.Add("skein_backup_last_timestamp_seconds", "When the last good backup was made; 0: never.", seconds(s.Last), labels...)
		set.Add("skein_backup_verified_timestamp_seconds", "When a backup was last verified; 0: never.", seconds(s.Verified), labels...)
		for _, run := range s.Runs {
			if madeBackup(run) {
				set.Add("skein_backup_size_bytes", "What the last good backup has added to its target.", float64(run.Size), labels...)
				set.Add("skein_backup_duration_seconds", "How long the last good backup took.", run.Ended.Sub(run.Started).Seconds(), labels...)
				set.Add("skein_backup_pause_seconds", "How long the app was paused for the last good backup.", run.Paused.Seconds(), labels...)
				break
			}
		}
	}
}
