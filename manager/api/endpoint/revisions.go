package endpoint

import (
	"encoding/json"
	"time"

	"skein/manager/api/jsondiff"
)

// Revision is what a service's spec was from a time on.
type Revision struct {
	Number    uint64
	CreatedAt time.Time
	Author    string            `json:",omitempty"` // the user, the node whose API was used, or "skein" for what managers did by themselves
	Comment   string            `json:",omitempty"` // the label skein.comment, where it is not that of the revision before
	Note      string            `json:",omitempty"` // what the managers say of it
	Current   bool              `json:",omitempty"`
	LastGood  *uint64           `json:",omitempty"` // of the current revision: the last one that worked before it; 0: none; nil: not known
	Adjusts   bool              `json:",omitempty"` // of the current revision: it differs from the previous spec in replicas or secrets, and not in its version
	Changes   []jsondiff.Change `json:",omitempty"` // against the revision before, as far as that is kept
	Spec      json.RawMessage   `json:",omitempty"` // where it was asked for
	// FromOther has the changes against the other revision, if exactly two were asked for.
	FromOther []jsondiff.Change `json:",omitempty"`
}

// RollbackRequest asks for a revision of a service to be the current one again.
type RollbackRequest struct {
	To      uint64
	Version uint64 `json:",omitempty"` // of the service it is based on; 0: whatever it is now
	// LastGood: To is Revision.LastGood, and scaling by hand and rotations since that revision stay.
	LastGood bool `json:",omitempty"`
}

// RollbackLastGood is what api.UpdateRequest.Rollback says for RollbackRequest.LastGood.
const RollbackLastGood = "last-good"
