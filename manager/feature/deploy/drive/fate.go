// This file finds out who has changed a service since a deploy wrote or found it. Restarts, scaling and rotations are no changes.

package drive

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

// Fate is what has become of the task template that a deploy wrote or found.
type Fate int

const (
	StillInForce Fate = iota
	RolledBackByItself
	ChangedByOthers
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

// FateOf compares a service with its specAsLeft.
func FateOf(tx store.ReadTx, st *ledger.Step, svc *store.Service, left *swarm.ServiceSpec, status servicestatus.Status) Fate {
	if left == nil {
		return ChangedByOthers
	}
	sameTemplate := ledger.HasTemplateOf(svc.Spec, left)

	// A deploy that has only found its version is not concerned by a rollback that has returned to it.
	hasLeftVersion := st.Stake() == ledger.StakeOwn || !sameTemplate || !ledger.RunsTasksOf(svc.Spec, left)
	if status.Returned != nil && hasLeftVersion {
		return RolledBackByItself
	}
	if sameTemplate {
		return StillInForce
	}

	// The status no longer shows a rollback that has paused, or that a later write has followed.
	if _, onlyRolledBack := editsSince(tx, svc, left); onlyRolledBack {
		return RolledBackByItself
	}
	return ChangedByOthers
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
