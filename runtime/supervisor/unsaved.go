package supervisor

import (
	"slices"
	"time"

	"skein/runtime"
)

// This file keeps exits in memory while the journal's disk is full or has failed.

const (
	// maxUnsaved leaves room for the exit of every container, and as many of health checks.
	maxUnsaved = 2 * maxContainers
	// keptSaved is how many saved records stay in memory, for a reader that was about to read them when the disk failed.
	keptSaved = 64
	saveRetry = time.Second
)

// remember adds records to those in memory. The caller holds j.mu.
func (j *journal) remember(events []runtime.Event, saved bool) {
	j.recent = append(j.recent, events...)
	if saved {
		j.unsaved = 0
		j.recent = j.recent[max(0, len(j.recent)-keptSaved):]
		return
	}
	j.unsaved += len(events)
	for j.unsaved > maxUnsaved {
		first := len(j.recent) - j.unsaved
		oldestExec := slices.IndexFunc(j.recent[first:], func(ev runtime.Event) bool { return ev.ExecID != "" })
		drop := first + max(0, oldestExec)
		j.recent = slices.Delete(j.recent, drop, drop+1)
		j.unsaved--
	}
}

// recentAfter returns the records in memory that follow a number. The caller holds j.mu.
func (j *journal) recentAfter(seq uint64) []runtime.Event {
	first := len(j.recent)
	for first > 0 && j.recent[first-1].Seq > seq {
		first--
	}
	return slices.Clone(j.recent[first:])
}

// saveLater tries to write the unsaved records until that succeeds. Nothing tells when a disk takes writes again.
func (j *journal) saveLater() {
	time.AfterFunc(saveRetry, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.closed {
			return
		}
		if err := j.saveUnsaved(); err != nil {
			j.saveLater()
			return
		}
		j.log.Info("exit journal: the disk takes writes again", "path", j.path)
	})
}

// saveUnsaved is called with j.mu held. Nobody else writes to the file while there are unsaved records.
func (j *journal) saveUnsaved() error {
	// After a failed write it is not known what follows the last saved record.
	if err := j.f.Truncate(j.size); err != nil {
		return err
	}
	written, err := j.appendRecords(j.f, j.size, j.recent[len(j.recent)-j.unsaved:], true)
	if err != nil {
		return err
	}
	j.size += written
	j.remember(nil, true)
	return nil
}

// skipToldNumbers keeps a new supervisor from using a number again that the last one has told and could not save. A reader would take
// that record for one that it has seen. The clock alone does not cover what a power cut took, because a machine may boot with an earlier time.
func (j *journal) skipToldNumbers() {
	j.next = max(j.next+maxUnsynced, unseen())
}
