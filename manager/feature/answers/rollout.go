package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// Rollouts has, by site, the updates that package updates judges. A deploy ends that as it begins.
const Rollouts store.Collection[Rollout] = "rotation-answers"

// Rollout is the updates of one site that no deploy makes: rotations of secrets and configs, and updates by hand.
type Rollout struct {
	// Started is when the newest of them began.
	Started time.Time
	// Revisions has, by service id, the revision with which each update began.
	Revisions map[string]uint64
	// ByHand has the ids of the services whose update brings a new version. The others restart for a rotation.
	ByHand []string `json:",omitempty"`
	// Undo is the command that takes the rotation back.
	Undo string
	Site Record
	// Failed is when Site got its fault.
	Failed time.Time `json:",omitzero"`
}

// ServiceIDs returns the services that are updated, sorted.
func (r Rollout) ServiceIDs() []string { return slices.Sorted(maps.Keys(r.Revisions)) }

// IsByHand reports whether the update of a service is one by hand.
func (r Rollout) IsByHand(serviceID string) bool { return slices.Contains(r.ByHand, serviceID) }

// DropFallback lets an update stop its last old task as soon as its successor serves.
func DropFallback(tx store.WriteTx, serviceID string) {
	if updatestate.Read(tx, serviceID).KeepsFallback {
		tx.Add(updatestate.SetKeepsFallback(serviceID, false))
	}
}

// EndRollout ends the judging of a site's updates, which go on by their tasks alone. The transaction is refused if another update
// begins before it commits.
func EndRollout(tx store.WriteTx, site string) {
	doc := Rollouts.Get(tx, site)
	tx.Add(Rollouts.Expect(site, doc.Version))
	if doc.Version == 0 {
		return
	}

	for _, id := range doc.Value.ServiceIDs() {
		DropFallback(tx, id)
	}
	Release(tx, doc.Value.ServiceIDs())
	tx.Add(Rollouts.Delete(site))
}
