package lineage

import (
	"fmt"
	"time"

	"skein/manager/api"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file keeps "service update … || skein rollback" from going one release too far. If the managers have rolled the last change back
// already, the first rollback by hand changes nothing. All of it is read from the service's history, so a new leader knows it too.

// AutomaticRollback is a rollback that the managers have made by themselves, of an update or of a deploy.
type AutomaticRollback struct {
	// FailedAt is when the revision that it has left was written.
	FailedAt time.Time
}

// UnconfirmedRollback returns the automatic rollback that has undone the last change of a service. The result is nil if there is none, or
// if somebody has asked for a rollback since.
func UnconfirmedRollback(tx store.ReadTx, svc *store.Service) *AutomaticRollback {
	// A later rotation or restart that has paused is still there to be undone.
	if !KeepsLineage(svc) || UpdateFailed(tx, svc) {
		return nil
	}

	var newer *api.Revision
	var found *AutomaticRollback
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		switch {
		case newer == nil:
		case isAutomaticRollback(newer):
			found = &AutomaticRollback{FailedAt: time.Unix(0, r.Created)}
			return false
		case revisionnote.CauseOf(newer).Kind == revisionnote.Rollback, bringsVersion(tx, svc, r, newer):
			return false
		}

		newer = r
		return svc.Revision-r.Number < maxChanges
	})
	return found
}

func isAutomaticRollback(r *api.Revision) bool {
	return r.Author == AuthorSkein && revisionnote.CauseOf(r).Kind == revisionnote.Rollback
}

// bringsVersion reports whether a rollback stops between two revisions. It steps over scaling, rotations, restarts, maintenance and variables.
func bringsVersion(tx store.ReadTx, svc *store.Service, before, after *api.Revision) bool {
	if SameVersion(DecodeSpec(before.SpecJson), DecodeSpec(after.SpecJson)) {
		return false
	}

	change := &api.SpecChange{Revision: after.Number}
	return !switchesMaintenance(tx, svc, change) && !setsVariables(tx, svc, change)
}

// ConfirmRollback completes the record of the first rollback by hand after an automatic one, and returns its write. It keeps the spec,
// and so replaces no task. It still is a revision, since otherwise the next rollback would stop at the same place.
func ConfirmRollback(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) (put *api.Change, warning string) {
	result := revise.Revise(tx, revise.OfService(tx, revise.ByHand, old, revise.Wanted{Spec: old.Spec}))
	put = result.Services[0].Put(rec)

	rec.ForceUpdate = old.ForceUpdate + 1
	rec.Note = fmt.Sprintf("%srevision %d", revisionnote.ManualRollbackPrefix, old.Revision)
	rec.ForgetPrevious = true // It would be the same spec, which Docker's rollback has no use for.
	NoteRollback(tx, old, rec, old.Revision)

	warning = fmt.Sprintf("this rollback changes nothing, since the last change of service %s has been rolled back already", old.Name)
	earlier := EarlierVersion(tx, old)
	if earlier == nil {
		return put, warning + ". There is no earlier good version"
	}
	return put, fmt.Sprintf(`%s: to go further back, to revision %d, run "skein rollback %s" after it`, warning, earlier.Revision, old.Name)
}
