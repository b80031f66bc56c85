// This file says which Git commit each revision of a stack runs.

package ledger

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// LiveCommit returns the commit that a stack runs.
func LiveCommit(tx store.ReadTx, stack string) project.Commit {
	deployed := commitInForce(History(tx, stack))
	if deployed.ID == "" {
		return deployed
	}

	for _, update := range UnstoredUpdates(tx, stack) {
		if update.State != project.RolledBack {
			return update.Commit
		}
	}
	return deployed
}

// WasLiveBefore reports whether a stack has run a commit before it first ran another one. Only the first times count: after A, B and a
// return to A, the commit B is still the newer one.
func WasLiveBefore(tx store.ReadTx, stack string, commit, other project.Commit) bool {
	wasLive := false
	for _, rec := range slices.Backward(History(tx, stack)) {
		if rec.Commit.ID == other.ID {
			// A rollback brings a commit whose own deploy has left the history.
			return wasLive && rec.Source != project.FromRollback
		}
		if rec.Commit.ID == commit.ID && rec.State == project.Succeeded {
			wasLive = true
		}
	}
	return false
}

// commitInForce takes a stack's deploys, the newest first. One that is in progress does not count yet.
func commitInForce(deploys []*Record) project.Commit {
	rolledBackLater := false
	for _, rec := range deploys {
		switch {
		case !rec.State.Done():
		case rec.State == project.RolledBack:
			rolledBackLater = true
		case rec.State == project.Failed && !rec.Stands && rolledBackLater:
			// The later deploy has inherited its changes, and has taken them back too.
		default:
			return rec.Commit
		}
	}
	return project.Commit{}
}

// addCommits gives each update by hand the commit that it leaves. Both lists have the newest first, and entries may lack the oldest.
func addCommits(entries []Entry, updates []handUpdate, commit project.Commit) {
	for i, update := range slices.Backward(updates) {
		after := update.commitAfter(commit)
		if i < len(entries) {
			entries[i].Commit = after
		}
		if update.state != project.RolledBack {
			commit = after
		}
	}
}

// commitAfter knows no commit for another image. Any other update leaves the code, with a setting that no commit has.
func (u handUpdate) commitAfter(before project.Commit) project.Commit {
	if before.ID == "" || !slices.Equal(api.ImagesOf(u.before.Spec), api.ImagesOf(u.after.Spec)) {
		return project.Commit{}
	}
	before.Dirty = true
	return before
}
