package orchestrator

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// This file says what a rollback of a service returns to.

// RollbackTarget is an earlier version of a service, with the settings that people have adjusted since.
type RollbackTarget struct {
	Revision     uint64 // 0: not known
	Spec         *swarm.ServiceSpec
	RegistryAuth []byte // of that revision
}

// LastGood returns the last version that worked before the current one; nil if there is none.
func LastGood(tx store.ReadTx, svc *store.Service) *RollbackTarget {
	if svc.Job() {
		return nil
	}
	settings := SettingsOf(svc.Spec)
	for _, change := range slices.Backward(Changes(tx, svc)) {
		settings = undoChange(tx, svc, settings, change)
		if !change.FromGood {
			continue
		}
		good := revisionOf(tx, svc, change.Revision-1)
		if good == nil {
			return nil
		}
		spec := decodeSpec(good.SpecJson)
		return &RollbackTarget{Revision: good.Number, Spec: Restore(tx, spec, settings), RegistryAuth: good.RegistryAuth}
	}
	return nil
}

// Restore returns an earlier spec with the given settings. A secret or config that they do not name is one that the service has stopped
// using. It comes back in its current version, since the one of that time may have leaked.
func Restore(tx store.ReadTx, earlier *swarm.ServiceSpec, settings Settings) *swarm.ServiceSpec {
	complete := Settings{}
	for _, id := range store.DependencyIDs(earlier) {
		complete[id] = versions.Current(tx, id)
	}
	maps.Copy(complete, settings)
	return complete.ApplyTo(earlier)
}

// WriteTo makes a record return to the target.
func (t *RollbackTarget) WriteTo(rec *api.ServiceRecord) {
	rec.SpecJson = mustJSON(*t.Spec)
	rec.ForceUpdate = t.Spec.TaskTemplate.ForceUpdate
	// The store finds the credentials of an equal spec by itself, but not those of one with other settings.
	rec.RegistryAuth = t.RegistryAuth
	if t.Revision != 0 && len(t.RegistryAuth) == 0 {
		rec.RegistryAuth = []byte("{}")
	}
}

// Proven reports whether the current spec counts as good: its update has completed, it needed none, or a rollback has returned to it.
func Proven(tx store.ReadTx, svc *store.Service) bool {
	if state := stateOf(svc); state != "" {
		return state != swarm.UpdateStateUpdating && !UpdateFailed(tx, svc)
	}
	if svc.Previous == nil || !ReplacesTasks(svc.Previous, svc.Spec) {
		return true
	}
	// The orchestrator may not have begun the update yet.
	upToDate := UpToDate(tx, svc)
	proven := true
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		proven = t.Desired() > api.TaskRunning || upToDate(t.Task())
		return proven
	})
	return proven
}

// UpdateFailed reports whether an update is paused for a failure. It also pauses for a task that was meant to end and exited with 0.
func UpdateFailed(tx store.ReadTx, svc *store.Service) bool {
	if stateOf(svc) != swarm.UpdateStatePaused {
		return false
	}
	ended := tx.Task(svc.UpdateStatus.Why().Name)
	mayEnd := restartPolicyOf(svc.Spec).condition != swarm.RestartPolicyConditionAny
	return !mayEnd || ended == nil || ended.State != api.TaskComplete
}

// WorkingSettings returns the settings of a service without the rotations whose rollout has failed.
func WorkingSettings(tx store.ReadTx, svc *store.Service) Settings {
	settings := SettingsOf(svc.Spec)
	if !UpdateFailed(tx, svc) {
		return settings
	}
	for _, change := range slices.Backward(Changes(tx, svc)) {
		if change.SameVersion {
			settings = undoChange(tx, svc, settings, change)
		}
		if change.FromGood {
			break
		}
	}
	return settings
}

func undoChange(tx store.ReadTx, svc *store.Service, settings Settings, change *api.SpecChange) Settings {
	before := specAt(tx, svc, change.Revision-1)
	after := specAt(tx, svc, change.Revision)
	return settings.Undo(SettingsOf(before), SettingsOf(after))
}

// goodRevisionLike returns the newest good revision that has the version of a spec, or else the current one.
func goodRevisionLike(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) uint64 {
	for _, change := range slices.Backward(Changes(tx, svc)) {
		if change.FromGood && SameVersion(specAt(tx, svc, change.Revision-1), spec) {
			return change.Revision - 1
		}
	}
	return svc.Revision
}

// specAt returns the spec of a revision; nil if the history no longer has it.
func specAt(tx store.ReadTx, svc *store.Service, number uint64) *swarm.ServiceSpec {
	if r := revisionOf(tx, svc, number); r != nil {
		return decodeSpec(r.SpecJson)
	}
	return nil
}

func revisionOf(tx store.ReadTx, svc *store.Service, number uint64) (found *api.Revision) {
	for _, r := range svc.Revisions {
		if r.Number == number {
			return r
		}
	}
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if r.Number == number {
			found = r
		}
		return r.Number > number
	})
	return found
}
