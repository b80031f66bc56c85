package ledger

import (
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/lineage"
	"skein/manager/store"
)

// This file keeps "service update … || skein rollback STACK" from going one release too far. If the managers have rolled the stack's last
// change back already, a rollback by hand returns to the revision in force. That changes nothing, but is a revision, so the next one goes on.

// sameRelease is how far apart the updates of two services may begin, and still count as the steps of one script.
const sameRelease = 2 * time.Minute

// Restoration is a revision that is in force again, because an automatic rollback has undone the change after it.
type Restoration struct {
	Revision uint64
	// Further is where a second rollback goes; 0 if there is no earlier good revision.
	Further uint64
}

// FindRestoration returns nil unless the last change of a stack was rolled back automatically, and nobody has asked for a rollback since.
func FindRestoration(tx store.ReadTx, points []ReturnPoint, current Revision) *Restoration {
	at := slices.IndexFunc(points, ReturnPoint.TookEffect)
	if at < 0 || !points[at].IsGood() {
		return nil // A rollback has a failed or unfinished change to undo.
	}
	if len(current.Services) == 0 {
		return nil // A rollback has a removed stack to bring back.
	}

	inForce := points[at]
	if !isLastChangeUndone(tx, points[0], inForce, current) {
		return nil
	}

	// The first rollback will be a revision with the same content.
	first := inForce
	first.Record = &Record{Deploy: project.Deploy{Source: project.FromRollback, Verdict: project.Verdict{State: project.Succeeded}}}
	return &Restoration{Revision: inForce.Revision, Further: PreviousGood(slices.Concat([]ReturnPoint{first}, points), current)}
}

// isLastChangeUndone reports whether an automatic rollback has undone all that followed the revision in force.
func isLastChangeUndone(tx store.ReadTx, newest, inForce ReturnPoint, current Revision) bool {
	// The services need not tell of a deploy: one whose hook has failed has written none of them.
	if !newest.TookEffect() && newest.Source != project.FromUpdate {
		return newest.Source != project.FromRollback // Whoever repeats a rollback that has failed wants to try it again.
	}

	rollbacks := rollbacksSince(tx, inForce, current)
	return len(rollbacks) > 0 && !isRestOfRelease(inForce, rollbacks)
}

// rollbacksSince returns, by the name of the service, the automatic rollbacks of changes that have followed a revision. They are read from
// the services, since a rotation or a restart that was rolled back is no revision of the stack.
func rollbacksSince(tx store.ReadTx, point ReturnPoint, current Revision) map[string]*lineage.AutomaticRollback {
	rollbacks := map[string]*lineage.AutomaticRollback{}
	for name, svc := range current.Services {
		rollback := lineage.UnconfirmedRollback(tx, tx.Service(svc.ID))
		if rollback != nil && !rollback.FailedAt.Before(point.Ended) {
			rollbacks[name] = rollback
		}
	}
	return rollbacks
}

// isRestOfRelease reports whether a revision is the update of another service, shortly before those that were rolled back.
// A script that updates web and then api is half out if only api has gone back, so its rollback has to undo the update of web.
func isRestOfRelease(update ReturnPoint, rollbacks map[string]*lineage.AutomaticRollback) bool {
	if update.Source != project.FromUpdate || update.IsRollbackByHand() {
		return false
	}

	for name, rollback := range rollbacks {
		_, isSameService := update.Before.Services[name]
		if isSameService || rollback.FailedAt.Sub(update.Started) > sameRelease {
			return false
		}
	}
	return true
}
