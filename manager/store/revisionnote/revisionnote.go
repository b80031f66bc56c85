// Package revisionnote tells why a revision of a service was written. The store has only a note for people, so this is the one place
// that reads its text.
package revisionnote

import (
	"strings"

	"skein/manager/api"
)

// Each note begins with one of these. They are stored, and managers of other releases read them, so they cannot be reworded.
const (
	DeployPrefix         = "deploy "                // and the id of the deploy
	PlaceholderPrefix    = "placeholder of deploy " // and the id of the deploy
	DeployRollbackPrefix = "rollback of deploy "    // and the id of the deploy
	ManualRollbackPrefix = "rollback to "
	UpdateRollbackPrefix = "update rolled back "
)

// Kind says what has written a revision.
type Kind int

// The kinds.
const (
	Client      Kind = iota // a client has sent the spec, as "service update" and "scale" do
	Deploy                  // a step of a deploy, also of "skein env" or "skein rollback STACK"
	Placeholder             // a deploy has reserved the name of a service that it creates later
	Rollback                // of one service, or of a deploy that has failed
	Other                   // any other write of the managers, such as the rotation of a secret
)

// Cause is why a revision was written.
type Cause struct {
	Kind     Kind
	DeployID string // empty if no deploy has written it
}

// CauseOf reads the note of a revision. A nil revision counts as one without a note.
func CauseOf(revision *api.Revision) Cause {
	note := revision.GetNote()
	if note == "" {
		return Cause{Kind: Client}
	}

	if id, ok := strings.CutPrefix(note, DeployPrefix); ok {
		return Cause{Kind: Deploy, DeployID: id}
	}
	if id, ok := strings.CutPrefix(note, PlaceholderPrefix); ok {
		return Cause{Kind: Placeholder, DeployID: id}
	}
	if id, ok := strings.CutPrefix(note, DeployRollbackPrefix); ok {
		return Cause{Kind: Rollback, DeployID: id}
	}

	if strings.HasPrefix(note, ManualRollbackPrefix) || strings.HasPrefix(note, UpdateRollbackPrefix) {
		return Cause{Kind: Rollback}
	}
	return Cause{Kind: Other}
}
