package updates

import (
	"errors"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/feature/answers"
	"skein/manager/feature/answers/progress"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/volumes"
)

// This file stops the updates that the site's answers have convicted, and keeps clients away from their tasks.

// faultMemory is for how long a fault is kept for clients that wait. The status of an update has it only if that was stopped.
const faultMemory = time.Minute

// fail stops those of the judged updates that are to blame for the rollout's fault.
func (r *run) fail(tx store.WriteTx, rollout *answers.Rollout, judged []string, now time.Time) {
	fault := rollout.Site.Fault
	if slices.ContainsFunc(judged, func(id string) bool { return !rollout.IsByHand(id) }) {
		fault.Cause.Message += `. To undo the rotation, run "` + rollout.Undo + `"`
	}

	var innocent []string
	stoppedAllBlamed := true
	for _, id := range judged {
		svc := tx.Service(id)
		switch {
		case !slices.Contains(fault.Services, svc.Name):
			innocent = append(innocent, id)
		case r.stop(tx, rollout, svc, now):
			answers.DropFallback(tx, id)
			answers.HoldForRollback(tx, []string{id})
		default:
			stoppedAllBlamed = false
			innocent = append(innocent, id)
		}
	}

	// Somebody else's update, which only ran at the same time, has yet to be judged. The stopped ones have the fault in their status.
	someWereStopped := len(innocent) < len(judged)
	if someWereStopped && stoppedAllBlamed && slices.ContainsFunc(innocent, rollout.IsByHand) {
		rollout.Started = now
		rollout.Site = answers.Record{Services: rollout.Site.Services, Routes: rollout.Site.Routes}
		return
	}

	rollout.Failed = now
	answers.Release(tx, innocent)
	for _, id := range innocent {
		answers.DropFallback(tx, id)
	}
}

// stop pauses a suspected update or rolls it back, and reports whether it has.
func (r *run) stop(tx store.WriteTx, rollout *answers.Rollout, svc *store.Service, now time.Time) bool {
	fault := rollout.Site.Fault
	byHand := rollout.IsByHand(svc.Id)

	var cannotReturn error
	switch {
	case fault.Uncompared && byHand:
		// Docker's client sees only the service, so a version that is neither convicted nor cleared must not complete.
		cannotReturn = errors.New(fault.Excuse)
	case fault.Excuse != "":
		return false
	case mayConvert(tx, svc):
		cannotReturn = errors.New(ledger.ExplainKeptDatabase(svc.Spec))
	case len(r.refusals) > maxTries/2: // Fewer may have met other writes.
		cannotReturn = r.refusals[len(r.refusals)-1]
	}

	because := "after a rotation: "
	if byHand {
		because = "due to HTTP errors: "
	}
	return orchestrator.FailUpdate(tx, svc, because+fault.Cause.Message, cannotReturn, now)
}

// mayConvert reports whether an update gives a database an image that may have converted its files.
func mayConvert(tx store.ReadTx, svc *store.Service) bool {
	return volumes.Open(tx, nil).MayConvert(workingSpec(tx, svc), svc.Spec)
}

// rememberFault keeps a failed rollout for as long as it is needed.
func rememberFault(tx store.WriteTx, rollout *answers.Rollout, now time.Time) (done bool) {
	done = now.Sub(rollout.Failed) > faultMemory
	for _, id := range rollout.ServiceIDs() {
		// The next update of a paused service must be compared with the site as it was before this one.
		svc := tx.Service(id)
		isPaused := svc != nil && lineage.UpdateRevision(svc) == rollout.Revisions[id] && lineage.UpdateFailed(tx, svc)

		if shield(tx, id) || isPaused && rollout.IsByHand(id) {
			done = false
		}
	}
	return done
}

// shield releases an update that is no longer judged, unless it is shielded, which it reports.
func shield(tx store.WriteTx, serviceID string) bool {
	answers.DropFallback(tx, serviceID)
	if isShielded(tx, serviceID) {
		answers.HoldForRollback(tx, []string{serviceID})
		return true
	}

	answers.Release(tx, []string{serviceID})
	return false
}

// isShielded reports whether tasks of a stopped update are kept out of rotation while they run beside old ones. Unlike tasks that crash,
// they would otherwise stay in service for as long as the update is paused.
func isShielded(tx store.ReadTx, serviceID string) bool {
	svc := tx.Service(serviceID)
	if svc == nil || !progress.HasFailed(svc) || svc.UpdateStatus.State == string(swarm.UpdateStateRollbackCompleted) {
		return false
	}

	bad := updatestate.Read(tx, serviceID).RecalledRevisions()
	isBad := func(t *store.Task) bool { return slices.Contains(bad, t.Revision) }
	return answers.VersionOf(tx, serviceID, isBad).Tasks > 0
}
