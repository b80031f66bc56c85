package backups

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/printable"
	"skein/manager/store"
	"skein/manager/store/stopstate"
)

// This file has what backups and the stop of a stack mean for each other.

func (j *job) isStopped(tx store.ReadTx) bool {
	return j.service != nil && stopstate.IsStopped(tx, j.service)
}

// dueAroundStop corrects the time of a volume's next backup. A dump needs a task. A snapshot is made once more, and further ones would
// only repeat it. After the start, the app gets the same time to come up as before its first backup.
func (j *job) dueAroundStop(tx store.ReadTx, s state, due time.Time) time.Time {
	if due.IsZero() {
		return due
	}

	stop := stopstate.Of(tx, j.service)
	if j.isStopped(tx) && (j.Dump != nil || s.Save.Good.After(stop.Since.Add(firstAfter))) {
		return time.Time{}
	}
	if resumes := stop.Started.Add(firstAfter); due.Before(resumes) {
		return resumes
	}
	return due
}

// reasonToSkip says why a run of all jobs leaves one out, or returns "". A stopped app must not fail a nightly script, unless its data
// has no backup at all.
func (b *Backups) reasonToSkip(j *job) (note string) {
	err := b.Store.View(func(tx store.ReadTx) {
		if j.Dump == nil || !j.isStopped(tx) {
			return
		}
		if last := states.Get(tx, j.keys()[0]).Value.Save.Good; !last.IsZero() {
			note = fmt.Sprintf("skipped, because stack %s is stopped; last backed up to %q %s", j.stack(), j.To, printable.Time(last))
		}
	})
	if err != nil {
		return "" // The run itself reports what does not decode.
	}
	return note
}

// wasCutOffByStop reports whether the last run is a dump that has lost its task to a stop.
func (j *job) wasCutOffByStop(tx store.ReadTx, s state) bool {
	i := slices.IndexFunc(s.Runs, func(r backup.Run) bool { return !r.Verify })
	if j.Dump == nil || i < 0 || s.Save.Failures > 1 {
		return false
	}

	since := stopstate.Of(tx, j.service).Since
	return s.Runs[i].Started.Before(since) && s.Runs[i].Ended.After(since)
}

// IsRestoring reports whether this leader is restoring a volume of a stack.
func (b *Backups) IsRestoring(stack string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.restoredStacks, stack)
}

// noteRestoring has IsRestoring know of a restoration, until done is called.
func (b *Backups) noteRestoring(r restoration) (done func()) {
	var stacks []string
	b.Store.View(func(tx store.ReadTx) {
		for _, plan := range r.plans {
			if plan.Refusal == "" && plan.Skipped == "" {
				// The restore itself reports what does not decode.
				_ = store.Try(func() { stacks = append(stacks, r.stackOf(tx, plan.Volumes)) })
			}
		}
	})

	b.mu.Lock()
	defer b.mu.Unlock()
	b.restoredStacks = append(b.restoredStacks, stacks...)

	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()

		for _, stack := range stacks {
			i := slices.Index(b.restoredStacks, stack)
			b.restoredStacks = slices.Delete(b.restoredStacks, i, i+1)
		}
	}
}
