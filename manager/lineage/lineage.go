// Package lineage says which specs of a service are one version, which version was the last good one, and how a rollback to it is
// written. See DESIGN.md.
package lineage

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// This file keeps a service's lineage: the changes that rollbacks can undo. Whoever writes a service that exists passes the new record
// through NoteUpdate, NoteDeploy or NoteRollback.

// maxChanges bounds a lineage, and how far the history is searched for a service that has none.
const maxChanges = 50

// KeepsLineage reports whether the writes of a service are noted. A job has no version that works or fails, only executions.
func KeepsLineage(svc *store.Service) bool { return !svc.Job() }

// HasLineage reports whether the service's last change was noted. Releases before 0.9.0 noted none.
func HasLineage(svc *store.Service) bool {
	return svc.Lineage.GetRevision() == svc.Revision
}

// NoteUpdate completes the record of a change by hand: an update, scaling or a rotation.
func NoteUpdate(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) {
	if !beginLineage(tx, old, rec) {
		return
	}
	spec := DecodeSpec(rec.SpecJson)
	onlyRotates := SameVersion(old.Spec, spec) && spec.TaskTemplate.ForceUpdate == old.Spec.TaskTemplate.ForceUpdate
	if !onlyScales(old.Spec, spec) && !(onlyRotates && HoldsRotations(tx, old)) {
		addChange(tx, old, rec, SameVersion(old.Spec, spec))
		// Closing a site repairs nothing. A new update might find no task to replace, and the failing version would count as good.
		onlyChangesAccess := sameApartFromAccess(old.Spec, spec) && !ReplacesTasks(old.Spec, spec)
		if onlyChangesAccess && !Proven(tx, old) || staysPausedForResponses(old, spec) || leavesUpdateAlone(tx, old, spec) {
			continueUpdate(old, rec)
		}
		return
	}
	// Neither scaling nor a rotation that is held is a change that a rollback undoes. An update or rollback that has not succeeded goes on
	// through it, or stays paused.
	rollsBack := stateOf(old) == swarm.UpdateStateRollbackStarted || stateOf(old) == swarm.UpdateStateRollbackPaused
	if rollsBack || !Proven(tx, old) {
		continueUpdate(old, rec)
	}
}

// continueUpdate makes a record part of the update that is running or paused.
func continueUpdate(old *store.Service, rec *api.ServiceRecord) {
	rec.UpdateStatus = old.UpdateStatus
	rec.Lineage.UpdateRevision = UpdateRevision(old)
	rec.Lineage.KeepsPrevious = true
}

// HoldsRotations reports whether a new version of a secret or config must not start an update, because that would replace the good tasks
// that still serve by those of a version that has failed. If none is left, or only an earlier rotation has failed, the new content may
// be the fix and is rolled out.
func HoldsRotations(tx store.ReadTx, svc *store.Service) bool {
	if !KeepsLineage(svc) || !UpdateFailed(tx, svc) {
		return false
	}
	failed := TaskVersionOf(svc.Spec)
	differs := map[uint64]bool{} // by revision
	for number, spec := range svc.Revs {
		differs[number] = TaskVersionOf(spec) != failed
	}
	return slices.ContainsFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool {
		return serving.LastHeard.Task(tx, t) && differs[t.Revision]
	})
}

// NoteDeploy completes the record that a deploy writes. All that it changes goes back with it, settings included. afterFailure says that
// the deploy of the old spec has failed, which its tasks need not show: they may be healthy and answer with errors.
func NoteDeploy(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord, afterFailure bool) {
	if !beginLineage(tx, old, rec) {
		return
	}
	addChange(tx, old, rec, false)
	// A rollback that is superseded has not failed: its version was good. To skip it would lead further back than anybody has asked, and
	// past later changes of variables.
	oldHasFailed := afterFailure && stateOf(old) != swarm.UpdateStateRollbackStarted
	if changes := rec.Lineage.Changes; oldHasFailed && len(changes) > 1 {
		changes[len(changes)-1].FromGood = false
	}
}

// NoteRollback completes the record of a rollback to a revision; 0 stands for the newest good one with the record's version. The changes
// since that revision are forgotten, so no later rollback returns to them.
func NoteRollback(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord, to uint64) {
	if !beginLineage(tx, old, rec) {
		return
	}
	if to == 0 {
		to = goodRevisionLike(tx, old, DecodeSpec(rec.SpecJson))
	}
	rec.Lineage.Changes = slices.DeleteFunc(rec.Lineage.Changes, func(c *api.SpecChange) bool { return c.Revision > to })
}

// beginLineage gives the record the lineage so far, and reports whether there is a new revision to note in it.
func beginLineage(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) bool {
	rec.Lineage = old.Lineage
	unchanged := bytes.Equal(rec.SpecJson, old.SpecJson) && rec.ForceUpdate == old.ForceUpdate
	if unchanged || !KeepsLineage(old) {
		return false
	}
	next := old.Revision + 1
	rec.Lineage = &api.Lineage{Revision: next, UpdateRevision: next, Changes: Changes(tx, old)}
	return true
}

func addChange(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord, sameVersion bool) {
	lineage := rec.Lineage
	fromGood := Proven(tx, old) || len(lineage.Changes) == 0
	lineage.KeepsPrevious = !fromGood
	lineage.Changes = append(lineage.Changes, &api.SpecChange{Revision: lineage.Revision, FromGood: fromGood, SameVersion: sameVersion})
	if len(lineage.Changes) <= maxChanges {
		return
	}
	drop := 0
	if !slices.ContainsFunc(lineage.Changes[1:], (*api.SpecChange).GetFromGood) {
		drop = 1 // The oldest change is the only way back.
	}
	lineage.Changes = slices.Delete(lineage.Changes, drop, drop+1)
}

// Changes returns the changes of a service that rollbacks can undo, the oldest first. The caller may change the result.
func Changes(tx store.ReadTx, svc *store.Service) []*api.SpecChange {
	var changes []*api.SpecChange
	if HasLineage(svc) {
		changes = proto.CloneOf(svc.Lineage).Changes
	} else {
		changes = changesFromHistory(tx, svc)
	}
	if !Proven(tx, svc) {
		return changes
	}
	// Rotations and restarts that have succeeded are never undone. The change after one takes over its way back.
	for i, c := range changes {
		if c.SameVersion && c.FromGood && i+1 < len(changes) {
			changes[i+1].FromGood = true
		}
	}
	return slices.DeleteFunc(changes, (*api.SpecChange).GetSameVersion)
}

// changesFromHistory stands in for the lineage of a service that was last written before release 0.9.0. Nothing says which of its
// versions worked, so it goes back by one version only.
func changesFromHistory(tx store.ReadTx, svc *store.Service) (changes []*api.SpecChange) {
	if svc.Previous == nil || stateOf(svc) == swarm.UpdateStateRollbackStarted || stateOf(svc) == swarm.UpdateStateRollbackCompleted {
		return nil
	}
	newer := svc.Spec
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		spec := DecodeSpec(r.SpecJson)
		sameVersion := SameVersion(spec, newer)
		if !onlyScales(spec, newer) {
			changes = slices.Insert(changes, 0, &api.SpecChange{Revision: r.Number + 1, FromGood: true, SameVersion: sameVersion})
		}
		newer = spec
		return sameVersion && r.Author != AuthorSkein && svc.Revision-r.Number < maxChanges
	})
	return changes
}

// UpdateRevision is the revision with which the service's newest update began. Later ones continue it: see NoteUpdate.
func UpdateRevision(svc *store.Service) uint64 {
	if HasLineage(svc) {
		return svc.Lineage.GetUpdateRevision()
	}
	return svc.Revision
}

func stateOf(svc *store.Service) swarm.UpdateState {
	return swarm.UpdateState(svc.UpdateStatus.GetState())
}

// DecodeSpec reads a stored spec.
func DecodeSpec(specJSON []byte) *swarm.ServiceSpec {
	var spec swarm.ServiceSpec
	_ = json.Unmarshal(specJSON, &spec) // A manager has encoded it.
	return &spec
}
