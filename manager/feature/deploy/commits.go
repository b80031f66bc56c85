// This file says which Git commit each revision of a stack runs.

package deploy

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// commit returns that of the deploy which is about to begin.
func (p *planner) commit(tx store.ReadTx) project.Commit {
	switch {
	case p.intent == project.IntentVariables:
		return liveCommit(tx, p.stack)
	case p.intent == project.IntentRollback:
		return p.returnsTo.Commit
	case p.Source != nil:
		return p.Source.Commit.Bounded()
	}
	return project.Commit{}
}

// liveCommit returns the commit that a stack runs.
func liveCommit(tx store.ReadTx, stack string) project.Commit {
	deployed := commitInForce(history(tx, stack))
	if deployed.ID == "" {
		return deployed
	}

	for _, update := range unstoredUpdates(tx, stack) {
		if update.State != project.RolledBack {
			return update.Commit
		}
	}
	return deployed
}

// commitInForce takes a stack's deploys, the newest first. One that is in progress does not count yet.
func commitInForce(deploys []*record) project.Commit {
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
func addCommits(entries []entry, updates []handUpdate, commit project.Commit) {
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
