package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// Rollouts has, by stack, the rotation that package secrets judges. A stack that is being deployed has none.
const Rollouts store.Collection[Rollout] = "rotation-answers"

// Rollout is the rollout of new versions of secrets or configs in one stack.
type Rollout struct {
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
func (r Rollout) ServiceIDs() []string { return slices.Sorted(maps.Keys(r.Revisions)) }

// DropFallbacks lets the updates stop their last old task as soon as its successor serves.
func (r Rollout) DropFallbacks(tx store.WriteTx) {
	for _, id := range r.ServiceIDs() {
		if updatestate.Read(tx, id).KeepsFallback {
			tx.Add(updatestate.SetKeepsFallback(id, false))
		}
	}
}

// EndRollout ends the judging of a stack's rotation, if there is one. Its updates go on by their tasks alone. The transaction is refused
// if a rotation begins before it commits.
func EndRollout(tx store.WriteTx, stack string) {
	doc := Rollouts.Get(tx, stack)
	tx.Add(Rollouts.Expect(stack, doc.Version))
	if doc.Version == 0 {
		return
	}
	doc.Value.DropFallbacks(tx)
	Release(tx, doc.Value.ServiceIDs())
	tx.Add(Rollouts.Delete(stack))
}

// KeepUpdating makes Hold keep the update of a service from completing, whether or not it has routes. The outcome must have no fault.
func (o Outcome) KeepUpdating(serviceID string) {
	o.addHold(serviceID, hold{update: updatestate.HoldCompletion})
}
