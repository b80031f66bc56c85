package backups

import (
	"context"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// states are by "TARGET/VOLUME", and by "TARGET/" for the cluster's state. Package volumes reads Save.Good, to advise a restore.
const states store.Collection[state] = "backups"

const keptRuns = 20

// state is how the backups of one volume in one target are doing. Which backups exist is the target's to say.
type state struct {
	Since        time.Time // when there first was something to save
	Save, Verify track
	Made         time.Time    `json:",omitzero"`  // the time in the name of the last good backup; older managers do not note it
	Proven       []string     `json:",omitempty"` // the files that were last verified
	Runs         []backup.Run `json:",omitempty"` // the newest first
	// Proof is what Proven have passed. Older managers do not note it.
	Proof volume.Proof `json:",omitempty"`
	// Unproven are the files that the last verification has failed on, if it has. Older managers do not note them.
	Unproven []string `json:",omitempty"`
	// VerifyUnscheduled is set if the volume had no setting "verify" at its last verification, so that only a person can have asked for it.
	VerifyUnscheduled bool `json:",omitempty"`
	// Spared and Unremoved are what retention has left after the last good run: on purpose, and for an error.
	Spared    backup.Spared `json:",omitzero"`
	Unremoved string        `json:",omitempty"`
	// Shrinks are those that the target had at the last good run, less the ones that were settled since.
	Shrinks []backup.Shrink `json:",omitempty"`
	// Images has when the state last needed each image in the target, by the hex digits of its digest.
	Images map[string]time.Time `json:",omitempty"`
}

// track follows the attempts of one kind. One that is under way counts as failed, so a leader that dies of it does not repeat it at once.
type track struct {
	Good     time.Time `json:",omitzero"` // when the last good one began
	Tried    time.Time `json:",omitzero"`
	Failures int       `json:",omitempty"` // since
	Error    string    `json:",omitempty"`
}

func (s *state) track(verify bool) *track {
	if verify {
		return &s.Verify
	}
	return &s.Save
}

// interrupted reports whether the last attempt to save has no end.
func (s *state) interrupted() bool {
	i := slices.IndexFunc(s.Runs, func(r backup.Run) bool { return !r.Verify })
	return i >= 0 && s.Runs[i].Ended.IsZero()
}

func madeBackup(run backup.Run) bool { return !run.Verify && !run.Ended.IsZero() && run.Error == "" }

// lastBackup returns the time that selects the last good backup. That is a little after its run began.
func (s *state) lastBackup() time.Time {
	if s.Made.After(s.Save.Good) {
		return s.Made
	}
	return s.Save.Good
}

func (s *state) begin(run backup.Run) {
	for i, r := range s.Runs {
		if r.Ended.IsZero() && r.Verify == run.Verify {
			s.Runs[i].Ended = run.Started
			s.Runs[i].Error = "it was interrupted, probably by a leader change"
		}
	}
	s.Runs = slices.Insert(s.Runs[:min(len(s.Runs), keptRuns-1)], 0, run)
	t := s.track(run.Verify)
	t.Tried = run.Started
	t.Failures++
}

func (s *state) end(run backup.Run) {
	if i := slices.IndexFunc(s.Runs, func(r backup.Run) bool { return r.Verify == run.Verify && r.Started.Equal(run.Started) }); i >= 0 {
		s.Runs[i] = run
	}
	t := s.track(run.Verify)
	t.Error = run.Error
	if run.Error != "" {
		if run.Verify {
			s.Unproven = run.Files
		}
		return // begin has counted the failure already.
	}
	t.Good = run.Started
	t.Failures = 0
	if run.Verify {
		s.Proven = run.Files
		s.Proof = run.Proof
		s.Unproven = nil
		return
	}
	for _, file := range run.Files {
		if name, ok := backup.ParseName(file); ok && name.Time.After(s.Made) {
			s.Made = name.Time
		}
	}
}

// update changes the states of a job, in one transaction.
func (b *Backups) update(ctx context.Context, j *job, change func(*state)) error {
	return b.Store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		if _, err := findTarget(tx, j.To); err != nil {
			return err
		}
		for _, key := range j.keys() {
			doc := states.Get(tx, key)
			if doc.Value.Since.IsZero() {
				doc.Value.Since = time.Now().UTC()
			}
			change(&doc.Value)
			tx.Add(states.Expect(key, doc.Version), states.Put(key, doc.Value))
		}
		return nil
	})
}

// forgetStates removes those of a target that no job has.
func forgetStates(tx store.WriteTx, target string, jobs []*job) {
	used := map[string]bool{}
	for _, j := range jobs {
		for _, key := range j.keys() {
			used[key] = true
		}
	}
	for _, key := range states.Names(tx, target+"/") {
		if !used[key] {
			tx.Add(states.Delete(key))
		}
	}
}
