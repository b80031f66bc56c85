package lineage

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/revisionnote"
)

// This file says what a rollback of a service returns to.

// RollbackTarget is an earlier version of a service, with the settings that people have adjusted since.
type RollbackTarget struct {
	Revision     uint64 // 0: not known
	Spec         *swarm.ServiceSpec
	RegistryAuth []byte // of that revision
	// UndoesVariables says that the target is the current version as it was before the last "skein env".
	UndoesVariables bool
}

// LastGood returns the target of a rollback by hand. After an automatic rollback that is the current revision, once, and otherwise
// it is EarlierVersion.
func LastGood(tx store.ReadTx, svc *store.Service) *RollbackTarget {
	if UnconfirmedRollback(tx, svc) != nil {
		return &RollbackTarget{Revision: svc.Revision, Spec: svc.Spec, RegistryAuth: svc.RegistryAuth(svc.Revision)}
	}
	return EarlierVersion(tx, svc)
}

// EarlierVersion returns the last version that worked before the current one. A service that has none returns from its last change of
// variables instead. The result is nil if there is neither.
func EarlierVersion(tx store.ReadTx, svc *store.Service) *RollbackTarget {
	if target := lastGood(tx, svc, UpdateFailed(tx, svc)); target != nil {
		return target
	}
	return beforeVariablesChanged(tx, svc)
}

// beforeVariablesChanged returns the last good revision before the service's newest change, if "skein env" has made that change.
func beforeVariablesChanged(tx store.ReadTx, svc *store.Service) *RollbackTarget {
	// If the last write was scaling, a rotation or a restart, clients undo that one with Docker's rollback.
	if svc.Job() || SameVersion(svc.Previous, svc.Spec) {
		return nil
	}

	// A rollback may have kept later variables, which are in no change any more. They would be lost with the earlier one.
	changes := Changes(tx, svc)
	if len(changes) == 0 || !sameApartFromAccess(specAt(tx, svc, changes[len(changes)-1].Revision), svc.Spec) {
		return nil
	}

	settings := revise.SettingsOf(svc.Spec)
	for _, change := range slices.Backward(changes) {
		if !writtenByEnvCommand(tx, svc, change) {
			return nil
		}

		// A secret that the variable feeds goes back with it, so that the service does not get two different values.
		settings = undoChange(tx, svc, settings, change)
		if !change.FromGood {
			continue
		}

		target := targetBefore(tx, svc, change, settings)
		if target != nil {
			target.UndoesVariables = true
		}
		return target
	}
	return nil
}

// AfterFailure is EarlierVersion for a service whose unfinished update counts as failed.
func AfterFailure(tx store.ReadTx, svc *store.Service) *RollbackTarget {
	return lastGood(tx, svc, true)
}

// lastGood steps over maintenance by command, and over rotations and changes of variables that have not failed, since they are no versions.
func lastGood(tx store.ReadTx, svc *store.Service, failed bool) *RollbackTarget {
	if svc.Job() {
		return nil
	}
	settings := revise.SettingsOf(svc.Spec)
	if failed {
		settings = WithoutFailedRotations(tx, svc, nil)
	}
	leftVersion := failed
	for _, change := range slices.Backward(Changes(tx, svc)) {
		if failed || !setsVariables(tx, svc, change) {
			undone := undoChange(tx, svc, settings, change)
			replicas := settings[revise.ReplicasSetting]
			if !failed && undone[revise.ReplicasSetting] != replicas && scaledSince(tx, svc, change.Revision) {
				undone[revise.ReplicasSetting] = replicas // Somebody has chosen the same number as the change.
			}
			settings = undone.WithRotations(tx, settings)
			isVersion := !rotatesSecret(tx, svc, change) && !switchesMaintenance(tx, svc, change)
			leftVersion = leftVersion || isVersion
		}
		if !change.FromGood || !leftVersion {
			continue
		}
		return targetBefore(tx, svc, change, settings)
	}
	return nil
}

// targetBefore returns the revision before a change, with the given settings; nil if the history no longer has it.
func targetBefore(tx store.ReadTx, svc *store.Service, change *api.SpecChange, settings revise.Settings) *RollbackTarget {
	good := RevisionOf(tx, svc, change.Revision-1)
	if good == nil {
		return nil
	}
	spec := revise.Earlier(tx, DecodeSpec(good.SpecJson), settings)
	return &RollbackTarget{Revision: good.Number, Spec: spec, RegistryAuth: good.RegistryAuth}
}

// scaledSince reports whether somebody has scaled a service after one of its revisions.
func scaledSince(tx store.ReadTx, svc *store.Service, number uint64) (scaled bool) {
	var next *api.Revision
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if next != nil && revisionnote.CauseOf(next).Kind == revisionnote.Client {
			before, after := DecodeSpec(r.SpecJson), DecodeSpec(next.SpecJson)
			scaled = specdefault.Replicas(before) != specdefault.Replicas(after) && onlyScales(before, after)
		}
		next = r
		return !scaled && r.Number > number
	})
	return scaled
}

// setsVariables reports whether a change has only rolled out what "skein env" has set. If the stack's records do not decode, it has not.
func setsVariables(tx store.ReadTx, svc *store.Service, change *api.SpecChange) bool {
	return writtenByEnvCommand(tx, svc, change) ||
		onlyVariablesDiffer(tx, svc, RevisionOf(tx, svc, change.Revision-1), specAt(tx, svc, change.Revision), SameVersion)
}

func writtenByEnvCommand(tx store.ReadTx, svc *store.Service, change *api.SpecChange) (wrote bool) {
	_ = store.Try(func() {
		wrote = appvars.Wrote(tx, svc.Spec.Labels[api.StackLabel], RevisionOf(tx, svc, change.Revision))
	})
	return wrote
}

// onlyVariablesDiffer reports whether the variables that were set since a revision are all that makes a later spec another version.
func onlyVariablesDiffer(tx store.ReadTx, svc *store.Service, earlier *api.Revision, later *swarm.ServiceSpec, same specComparison) (only bool) {
	_ = store.Try(func() { // Rollback.WriteSpec tells the user of a record that does not decode.
		since := stackRevisionOf(tx, svc, earlier)
		if since == nil {
			return
		}
		spec := DecodeSpec(earlier.SpecJson)
		change := revise.OfService(tx, revise.BackToGood, svc, revise.Wanted{Spec: spec, StackRevision: since})
		change.Stage = revise.Choosing
		only = !same(spec, later) && same(revise.Revise(tx, change).Services[0].Spec(), later)
	})
	return only
}

// stackRevisionOf returns the value of revise.Wanted.StackRevision for a revision, which may be nil.
func stackRevisionOf(tx store.ReadTx, svc *store.Service, written *api.Revision) *uint64 {
	stack := svc.Spec.Labels[api.StackLabel]
	if written == nil || tx.Document(appvars.Stacks.ID(stack)) == nil {
		return nil
	}
	return new(appvars.StackRevision(tx, stack, written))
}

// WriteTo makes a record return to the target.
func (t *RollbackTarget) WriteTo(rec *api.ServiceRecord) {
	rec.SpecJson = EncodeSpec(*t.Spec)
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
	mayEnd := specdefault.RestartPolicyOf(svc.Spec).Condition != swarm.RestartPolicyConditionAny
	return !mayEnd || ended == nil || ended.State != api.TaskComplete
}

// WorkingSettings returns the settings of a service without the rotations whose rollout has failed.
func WorkingSettings(tx store.ReadTx, svc *store.Service) revise.Settings {
	if !UpdateFailed(tx, svc) {
		return revise.SettingsOf(svc.Spec)
	}
	return WithoutFailedRotations(tx, svc, nil)
}

// WithoutFailedRotations returns the settings of a service whose update has failed. The rotation of a secret has itself failed if
// nothing else was new to the tasks. A deploy brings one only for "skein env", or to try again what the service has returned from:
// to keep that one would replace the tasks that work by ones that cannot.
//
// replaced is the spec of the tasks that the update was to replace; nil stands for the last good one.
func WithoutFailedRotations(tx store.ReadTx, svc *store.Service, replaced *swarm.ServiceSpec) revise.Settings {
	settings := revise.SettingsOf(svc.Spec)
	unproven := sinceLastGood(Changes(tx, svc))
	if len(unproven) == 0 {
		return settings
	}
	if replaced == nil {
		replaced = specAt(tx, svc, unproven[0].Revision-1)
	}
	sameTasks := replaced != nil && TaskVersionOf(replaced) == TaskVersionOf(svc.Spec)
	for _, change := range slices.Backward(unproven) {
		undone := undoChange(tx, svc, settings, change)
		kept := undone.WithRotations(tx, settings)
		switch {
		case !change.SameVersion:
			// The rest of the deploy is the caller's to undo.
			maps.DeleteFunc(undone, func(id string, version uint64) bool { return kept[id] == version })
			maps.Copy(settings, undone)
		case sameTasks:
			settings = undone
		default:
			settings = kept
		}
	}
	return settings
}

func sinceLastGood(changes []*api.SpecChange) []*api.SpecChange {
	for i, change := range slices.Backward(changes) {
		if change.FromGood {
			return changes[i:]
		}
	}
	return changes
}

// rotatesSecret reports whether a change is the rotation of a secret and nothing else.
func rotatesSecret(tx store.ReadTx, svc *store.Service, change *api.SpecChange) bool {
	if !change.SameVersion {
		return false
	}
	before := revise.SettingsOf(specAt(tx, svc, change.Revision-1))
	after := revise.SettingsOf(specAt(tx, svc, change.Revision))
	return !maps.Equal(before, before.WithRotations(tx, after))
}

// switchesMaintenance reports whether a change is a command that has only begun or ended maintenance, with or without a page for it.
func switchesMaintenance(tx store.ReadTx, svc *store.Service, change *api.SpecChange) bool {
	before := specAt(tx, svc, change.Revision-1)
	after := specAt(tx, svc, change.Revision)
	byDeploy := revisionnote.CauseOf(RevisionOf(tx, svc, change.Revision)).Kind == revisionnote.Deploy
	if before == nil || after == nil || byDeploy {
		return false
	}
	sameMode := func(a, b route.Route) bool { return a.Maintenance == b.Maintenance }
	switched := !slices.EqualFunc(route.Of(before.Labels), route.Of(after.Labels), sameMode)
	return switched && SameVersion(withoutRouteOptions(*before, isMaintenance), withoutRouteOptions(*after, isMaintenance))
}

func isMaintenance(label string) bool {
	_, option := route.SplitLabel(label)
	return option == "maintenance" || option == "maintenance-page"
}

func withoutRouteOptions(spec swarm.ServiceSpec, drops func(label string) bool) *swarm.ServiceSpec {
	spec.Labels = maps.Clone(route.Number(spec.Labels))
	maps.DeleteFunc(spec.Labels, func(label, _ string) bool {
		return route.IsLabel(label) && drops(label)
	})
	return &spec
}

func undoChange(tx store.ReadTx, svc *store.Service, settings revise.Settings, change *api.SpecChange) revise.Settings {
	before := specAt(tx, svc, change.Revision-1)
	after := specAt(tx, svc, change.Revision)
	return settings.Undo(revise.SettingsOf(before), revise.SettingsOf(after))
}

// goodRevisionLike returns the newest good revision of which a rollback can have made a spec, or else the current one.
func goodRevisionLike(tx store.ReadTx, svc *store.Service, spec *swarm.ServiceSpec) uint64 {
	for _, change := range slices.Backward(Changes(tx, svc)) {
		if !change.FromGood {
			continue
		}
		good := RevisionOf(tx, svc, change.Revision-1)
		if good != nil && (sameApartFromAccess(DecodeSpec(good.SpecJson), spec) || onlyVariablesDiffer(tx, svc, good, spec, sameApartFromAccess)) {
			return change.Revision - 1
		}
	}
	return svc.Revision
}

// specAt returns the spec of a revision; nil if the history no longer has it.
func specAt(tx store.ReadTx, svc *store.Service, number uint64) *swarm.ServiceSpec {
	if r := RevisionOf(tx, svc, number); r != nil {
		return DecodeSpec(r.SpecJson)
	}
	return nil
}

// RevisionOf returns a revision of a service; nil if it is not kept.
func RevisionOf(tx store.ReadTx, svc *store.Service, number uint64) (found *api.Revision) {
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
