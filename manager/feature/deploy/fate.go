// This file finds out who has changed a service since a deploy wrote or found it. Restarts, scaling and rotations are no changes.

package deploy

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// fate is what has become of the task template that a deploy wrote or found.
type fate int

const (
	stillInForce fate = iota
	rolledBackByItself
	changedByOthers
)

// specAsLeft returns the spec that the deploy has given a service, or else the one that it found. It is nil if the deploy has left no
// service of that name.
func (p *pass) specAsLeft(st *ledger.Step, svc *store.Service) *swarm.ServiceSpec {
	isYetToWrite := st.Action != "" && st.Written.IsZero()
	if !isYetToWrite {
		return p.target.Services[st.Name].Spec
	}
	if st.Action == project.Create {
		return nil
	}

	if found := lineage.RevisionOf(p.tx, svc, p.Seen[svc.Id]); found != nil {
		return lineage.DecodeSpec(found.SpecJson)
	}
	return svc.Spec // The service was made again, or its history no longer has that revision.
}

// fateOf compares a service with its specAsLeft.
func fateOf(tx store.ReadTx, st *ledger.Step, svc *store.Service, left *swarm.ServiceSpec, status servicestatus.Status) fate {
	if left == nil {
		return changedByOthers
	}
	sameTemplate := ledger.HasTemplateOf(svc.Spec, left)

	// A deploy that has only found its version is not concerned by a rollback that has returned to it.
	hasLeftVersion := st.Stake() == ledger.StakeOwn || !sameTemplate || !ledger.RunsTasksOf(svc.Spec, left)
	if status.Returned != nil && hasLeftVersion {
		return rolledBackByItself
	}
	if sameTemplate {
		return stillInForce
	}

	// The status no longer shows a rollback that has paused, or that a later write has followed.
	if _, onlyRolledBack := editsSince(tx, svc, left); onlyRolledBack {
		return rolledBackByItself
	}
	return changedByOthers
}

// editsSince returns what people have changed in a service since it had the spec left, the oldest first. ok is false if anything but the
// service's own rollback has changed its task template.
func editsSince(tx store.ReadTx, svc *store.Service, left *swarm.ServiceSpec) (edits []edit, ok bool) {
	if ledger.HasTemplateOf(svc.Spec, left) {
		return []edit{{before: left, after: svc.Spec}}, true
	}

	var oldest *api.Revision // of those in a row that have the current template
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		spec := lineage.DecodeSpec(r.SpecJson)
		if ledger.HasTemplateOf(spec, svc.Spec) {
			oldest = r
			return true
		}

		isOwnRollback := oldest.GetAuthor() == lineage.AuthorSkein && revisionnote.CauseOf(oldest).Kind == revisionnote.Rollback
		ok = isOwnRollback && ledger.HasTemplateOf(spec, left)
		if ok {
			edits = []edit{{before: left, after: spec}, {before: lineage.DecodeSpec(oldest.SpecJson), after: svc.Spec}}
		}
		return false
	})
	return edits, ok
}
