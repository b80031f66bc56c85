package lineage

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// This file writes services: package revise decides on the spec, and lineage.go notes the change.

// Rollback is the return of one service to an earlier spec.
type Rollback struct {
	Intent    revise.Intent
	Automatic bool
	Revision  uint64 // that has the spec; 0: not known
	// UndoesVariables is that of the RollbackTarget.
	UndoesVariables bool
}

// WriteSpec completes a record that has the earlier spec, and returns its write. others belong into the same transaction.
func (b Rollback) WriteSpec(tx store.ReadTx, old *store.Service, rec *api.ServiceRecord) (put *api.Change, others []*api.Change, warnings []string) {
	earlier := rec.SpecJson
	want := revise.Wanted{Spec: DecodeSpec(earlier), UndoesVariables: b.UndoesVariables}
	// Whoever asks for exactly a spec of the same version can only mean its replicas or secrets.
	if b.Intent == revise.Exact && !SameVersion(want.Spec, old.Spec) {
		want.Settings = WorkingSettings(tx, old)
	}
	var result revise.Result
	decide := func() {
		change := revise.OfService(tx, b.Intent, old, want)
		change.Automatic = b.Automatic
		result = revise.Revise(tx, change)
	}
	undecodable := store.Try(func() {
		written := RevisionOf(tx, old, b.Revision)
		want.StackRevision = stackRevisionOf(tx, old, written)
		want.VariablesFailed = (b.Automatic || UpdateFailed(tx, old)) && onlyVariablesDiffer(tx, old, written, old.Spec, sameApartFromAccess)
		decide()
		if b.Intent == revise.BackToGood && !b.Automatic && !b.UndoesVariables {
			result = withCredentials(tx, old, written, want, result)
		}
	})
	if undecodable != nil {
		// A damaged record of the stack must not keep a broken version running.
		warnings = append(warnings, fmt.Sprintf("service %s returns with the variables that it had then: %v", old.Name, undecodable))
		want.StackRevision = nil
		decide()
	}
	put = result.Services[0].Put(rec)
	if !bytes.Equal(rec.SpecJson, earlier) {
		// The store finds the credentials of an earlier spec only while that is unchanged.
		if len(rec.RegistryAuth) == 0 {
			rec.RegistryAuth = credentialsOf(tx, old, earlier)
		}
		// If there is nothing else to undo, the rollback still is a revision. Otherwise the next one would stop at the same place.
		if bytes.Equal(rec.SpecJson, old.SpecJson) {
			rec.ForceUpdate = old.ForceUpdate + 1
			if b.Intent == revise.BackToGood && !b.Automatic {
				warnings = append(warnings, fmt.Sprintf(`this rollback changes nothing, since revision %d differs only in what rollbacks keep: `+
					`to go further back, run "skein rollback %s" again`, b.Revision, old.Name))
			}
		}
	}
	NoteRollback(tx, old, rec, b.Revision)
	return put, WriteLabels(tx, result.Heirs, "the rollback of service "+old.Name), append(warnings, result.Texts()...)
}

// withCredentials returns a rollback by hand that keeps the service's deployed credentials, unless they are all that it would undo.
// own is its result without them.
func withCredentials(tx store.ReadTx, old *store.Service, written *api.Revision, want revise.Wanted, own revise.Result) revise.Result {
	stack := old.Spec.Labels[api.StackLabel]
	if stack == "" || written == nil {
		return own
	}
	credentials := revise.CredentialsInForce(tx, stack, map[string]*swarm.ServiceSpec{old.Name: old.Spec})
	if credentials == nil {
		return own
	}

	want.StackRevision = new(appvars.StackRevision(tx, stack, written))
	change := revise.OfService(tx, revise.BackToGood, old, want)
	change.Credentials = credentials
	keeping := revise.Revise(tx, change)

	spec := keeping.Services[0].Spec()
	if !sameApartFromAccess(spec, old.Spec) || !maps.Equal(revise.SettingsOf(spec), revise.SettingsOf(old.Spec)) {
		return keeping
	}
	if len(keeping.Kept.Names) > 0 {
		own.Warnings = append(own.Warnings, keeping.Kept.Returning())
	}
	return own
}

func credentialsOf(tx store.ReadTx, svc *store.Service, specJSON []byte) (auth []byte) {
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if bytes.Equal(r.SpecJson, specJSON) {
			auth = []byte(cmp.Or(string(r.RegistryAuth), "{}"))
		}
		return auth == nil
	})
	return auth
}

// WriteLabels writes those of some services whose labels were revised. Like scaling, that replaces no task and disturbs no update.
func WriteLabels(tx store.ReadTx, services []revise.Revised, cause string) (changes []*api.Change) {
	for _, revised := range services {
		svc := tx.ServiceByName(revised.Spec().Name)
		if maps.Equal(svc.Spec.Labels, revised.Spec().Labels) {
			continue
		}
		rec := proto.CloneOf(svc.ServiceRecord)
		rec.Author = AuthorSkein
		rec.Note = "protection of volumes and routes after " + cause
		changes = append(changes, api.Expecting("service", svc.Id, svc.Meta.GetVersion()), revised.Put(rec))
		NoteUpdate(tx, svc, rec)
	}
	return changes
}

// Rotate gives a version of a secret or config to the services that restart for it and have another, and returns their names.
func Rotate(tx store.WriteTx, id string, version uint64, author string) (names []string) {
	d := tx.Dependency(id)
	for _, svc := range tx.Services() {
		if has, restarts := revise.SettingsOf(svc.Spec)[id]; !restarts || has == version {
			continue
		}
		spec := *svc.Spec
		spec.Labels = maps.Clone(spec.Labels)
		for _, ref := range rotation.References(svc.Spec) {
			if ref.ID == id {
				rotation.SetVersion(&spec, ref.Kind, ref.Name, version)
			}
		}
		result := revise.Revise(tx, revise.OfService(tx, revise.ByHand, svc, revise.Wanted{Spec: &spec}))
		rec := &api.ServiceRecord{Id: svc.Id, ForceUpdate: svc.ForceUpdate, Author: author, Note: fmt.Sprintf("version %d of %s %s", version, d.Kind, d.Name)}
		put := result.Services[0].Put(rec)
		NoteUpdate(tx, svc, rec)
		tx.Add(api.Expecting("service", svc.Id, svc.Meta.GetVersion()), put)
		names = append(names, svc.Name)
	}
	slices.Sort(names)
	return names
}

// AuthorSkein is the author of what managers write by themselves.
const AuthorSkein = "skein"
