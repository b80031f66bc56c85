package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// Rotations has, by stack, the rotation that package secrets judges. A stack that is being deployed has none.
const Rotations store.Collection[Rotation] = "rotation-answers"

// Rotation is the rollout of new versions of secrets or configs in one stack.
type Rotation struct {
	Started time.Time
	// Revisions has, by service id, the revision with which each update began.
	Revisions map[string]uint64
	// Undo is the command that takes the rotation back.
	Undo string
	Site Record
	// Failed is when Site got its fault.
	Failed time.Time `json:",omitzero"`
}

// ServiceIDs returns the services that restart, sorted.
func (r Rotation) ServiceIDs() []string { return slices.Sorted(maps.Keys(r.Revisions)) }

// DropFallbacks lets the updates stop their last old task as soon as its successor serves.
func (r Rotation) DropFallbacks(tx store.WriteTx) {
	for _, id := range r.ServiceIDs() {
		if updatestate.Read(tx, id).KeepsFallback {
			tx.Add(updatestate.SetKeepsFallback(id, false))
		}
	}
}

// EndRotation ends the judging of a stack's rotation, if there is one. Its updates go on by their tasks alone. The transaction is refused
// if a rotation begins before it commits.
func EndRotation(tx store.WriteTx, stack string) {
	doc := Rotations.Get(tx, stack)
	tx.Add(Rotations.Expect(stack, doc.Version))
	if doc.Version == 0 {
		return
	}
	doc.Value.DropFallbacks(tx)
	Release(tx, doc.Value.ServiceIDs())
	tx.Add(Rotations.Delete(stack))
}

// KeepUpdating makes Hold keep the update of a service from completing, whether or not it has routes. The outcome must have no fault.
func (o Outcome) KeepUpdating(serviceID string) {
	o.addHold(serviceID, hold{update: updatestate.HoldCompletion})
}
