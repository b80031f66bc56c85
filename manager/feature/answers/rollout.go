package answers

import (
	"maps"
	"slices"
	"time"

	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// Rollouts has, by site, the updates that package updates judges.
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

// Owns reports whether the holds and the routes of a service are the rollout's business, and so not that of a deploy beside it.
// The service may be nil.
func (r Rollout) Owns(svc *store.Service) bool {
	if svc == nil || !r.IsByHand(svc.Id) {
		return false
	}
	return lineage.UpdateRevision(svc) == r.Revisions[svc.Id] || svc.UpdateStatus.Why().Code.Failure()
}

// Leave lets updates go on by their tasks alone.
func (r *Rollout) Leave(tx store.WriteTx, serviceIDs ...string) {
	Release(tx, serviceIDs)
	for _, id := range serviceIDs {
		DropFallback(tx, id)
		delete(r.Revisions, id)
	}
	r.ByHand = slices.DeleteFunc(r.ByHand, func(id string) bool { return r.Revisions[id] == 0 })
}

// OutsideRollout returns those of some services that the rollout of their site does not own.
func OutsideRollout(tx store.ReadTx, site string, serviceIDs []string) []string {
	rollout := Rollouts.Get(tx, site).Value
	return slices.DeleteFunc(slices.Clone(serviceIDs), func(id string) bool { return rollout.Owns(tx.Service(id)) })
}

// YieldRollout is for a deploy that begins. Only the running updates by hand of services that it does not write stay in the rollout.
// The deploy would not take such a service back, so nothing else would stop a bad version.
func YieldRollout(tx store.WriteTx, site string, writes func(service string) bool) {
	doc := Rollouts.Get(tx, site)
	rollout := &doc.Value

	var yielded []string
	for _, id := range rollout.ServiceIDs() {
		svc := tx.Service(id)
		isRunning := rollout.Site.Fault == nil && rollout.Owns(svc) && !lineage.Proven(tx, svc) && !lineage.UpdateFailed(tx, svc)
		if !isRunning || writes(svc.Name) {
			yielded = append(yielded, id)
		}
	}
	if len(yielded) == len(rollout.Revisions) {
		EndRollout(tx, site)
		return
	}

	rollout.Leave(tx, yielded...)
	tx.Add(Rollouts.Expect(site, doc.Version), Rollouts.Put(site, *rollout))
}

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
