// This file tells a plan's reader which commit would replace the live one.

package plan

import (
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// commitChange returns project.Plan.Commits. It is no part of the digest, since a new commit alone changes nothing.
func (p *planner) commitChange(tx store.ReadTx) project.CommitChange {
	live := ledger.LiveCommit(tx, p.Stack)
	next := p.commit(tx)

	// The history of a removed stack still has its last commit.
	if live.ID == "" || next.ID == "" || live.ID == next.ID || len(p.before.Services) == 0 {
		return project.CommitChange{}
	}
	return project.CommitChange{Live: live, New: next, IsOlder: ledger.WasLiveBefore(tx, p.Stack, next, live)}
}
