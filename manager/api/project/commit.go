package project

import "skein/manager/api/printable"

// Commit is the state of the Git checkout whose code a revision runs.
type Commit struct {
	ID      string `json:",omitempty"`
	Subject string `json:",omitempty"`
	// Dirty: the checkout had changes that were not committed.
	Dirty bool `json:",omitempty"`
}

const (
	maxCommitID      = 64 // SHA-256 in hexadecimal
	maxCommitSubject = 200
	shortCommitID    = 7
)

// Bounded cuts the texts of a commit to what a deploy's record keeps.
func (c Commit) Bounded() Commit {
	c.ID = printable.Cut(c.ID, maxCommitID)
	c.Subject = printable.Cut(c.Subject, maxCommitSubject)
	return c
}

// Short names a commit as "git describe --always --dirty" does, such as 3f7a044-dirty. It is "" if there is none.
func (c Commit) Short() string {
	short := printable.Line(c.ID[:min(len(c.ID), shortCommitID)])
	if short != "" && c.Dirty {
		return short + "-dirty"
	}
	return short
}

// CommitChange names the commit that a deploy would replace, and the one that it brings.
type CommitChange struct {
	Live, New Commit
	// IsOlder: New came before Live. Managers know that only from the stack's history, so a client with both commits asks Git.
	IsOlder bool `json:",omitempty"`
}
