package ledger

import (
	"cmp"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/dependson"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

const (
	KeptRevisions = 20 // of a stack, and its last good one
	KeptRemoved   = 20 // stacks without services
)

// History returns the deploys of a stack, the newest first.
func History(tx store.ReadTx, name string) (list []*Record) {
	for _, n := range slices.Backward(Stacks.Get(tx, name).Value.Revisions) {
		list = append(list, Load(tx, project.ID(name, n)))
	}
	return list
}

func forget(tx store.WriteTx, id string) {
	tx.Add(Records.Delete(id))
	tx.Add(Revisions.Delete(id))
	tx.Add(Sources.Delete(id))
}

// TrimHistory makes room for one more revision, and returns those that stay.
func TrimHistory(tx store.WriteTx, name string) (kept []uint64) {
	list := History(tx, name)
	good := slices.IndexFunc(list, (*Record).IsGood)
	// Changes of variables and updates by hand go by the files of an earlier deploy.
	withFiles, _ := appvars.FindSource(tx, name, appvars.AfterAllRevisions)

	// That deploy can outlast a rollback from it, and would then look like a good version again.
	var abandoning []uint64
	filesAt := slices.IndexFunc(list, func(rec *Record) bool { return rec.ID == withFiles })
	if filesAt >= KeptRevisions-1 && slices.ContainsFunc(list[:filesAt], (*Record).IsRollbackByHand) {
		abandoning = revisionsThatAbandon(tx, list[filesAt])
	}

	for i, rec := range slices.Backward(list) {
		if i < KeptRevisions-1 || i == good || i == filesAt || slices.Contains(abandoning, rec.Revision) {
			kept = append(kept, rec.Revision)
		} else {
			forget(tx, rec.ID)
		}
	}
	return kept
}

// ForgetRemoved bounds the histories of stacks that are gone, as those of a stack for each branch.
func ForgetRemoved(tx store.WriteTx) {
	inUse := map[string]bool{}
	for _, svc := range tx.Services() {
		inUse[svc.Spec.Labels[api.StackLabel]] = true
	}
	var gone []store.Document[stack]
	for _, name := range Stacks.Names(tx, "") {
		_ = store.Try(func() { // one that does not decode stays, and is no matter of this deploy
			d := Stacks.Get(tx, name)
			// A variable may be the only copy of the password of a database whose volume is still there.
			hasVariables := len(appvars.Stacks.Get(tx, name).Value.Own.Values()) > 0
			if !inUse[name] && !hasVariables && d.Value.Lock == nil && Active.Get(tx, project.ID(name, d.Value.Latest())).Version == 0 {
				gone = append(gone, d)
			}
		})
	}
	slices.SortFunc(gone, func(a, b store.Document[stack]) int { return cmp.Compare(b.Version, a.Version) })
	for _, d := range gone[min(len(gone), KeptRemoved):] {
		if historyProtectsVolume(tx, d.Name) {
			continue
		}
		ForgetStack(tx, d)
		forgetUnset(tx, d.Name)
	}
}

// forgetUnset drops the notes of a stack's unset variables with its history, since they count in its revisions.
func forgetUnset(tx store.WriteTx, name string) {
	doc := appvars.Stacks.Get(tx, name)
	if doc.Version == 0 {
		return
	}
	tx.Add(appvars.Stacks.Expect(name, doc.Version))
	if previews := doc.Value.Previews; len(previews.Values()) > 0 {
		tx.Add(appvars.Stacks.Put(name, appvars.Stack{Previews: previews}))
	} else {
		tx.Add(appvars.Stacks.Delete(name))
	}
}

func ForgetStack(tx store.WriteTx, d store.Document[stack]) {
	for _, n := range d.Value.Revisions {
		forget(tx, project.ID(d.Name, n))
	}
	tx.Add(Stacks.Expect(d.Name, d.Version), Stacks.Delete(d.Name), Fallbacks.Delete(d.Name), appvars.Remembered.Delete(d.Name))
	tx.Add(revise.RoutesInTransit.Delete(d.Name))
	tx.Add(dependson.Stacks.Delete(d.Name))
	versions.ForgetStack(tx, d.Name)
}

// Adopt makes a stack that is older than its history the first revision, and returns the revisions there are.
func Adopt(tx store.WriteTx, name string, current Revision, now time.Time) []uint64 {
	if len(current.Services) == 0 {
		return nil
	}
	rec := Record{Deploy: project.Deploy{ID: project.ID(name, 1), Stack: name, Revision: 1, Source: project.FromCluster, Started: now, Ended: now}}
	rec.State = project.Succeeded
	rec.Save(tx)
	tx.Add(Revisions.Put(rec.ID, current))
	return []uint64{1}
}

func LoadRevision(tx store.ReadTx, name string, n uint64) (Revision, error) {
	doc := Revisions.Get(tx, project.ID(name, n))
	if doc.Version != 0 {
		return doc.Value, nil
	}
	if update := UnstoredUpdate(tx, project.ID(name, n)); update.Record != nil {
		return update.Content, nil
	}
	return Revision{}, NoRevision(name, n)
}

func NoRevision(name string, n uint64) error {
	return errkind.NotFound("stack %.200q has no revision %d: \"skein stack history\" lists those that are kept", name, n)
}

// IsRollbackByHand reports whether a person has asked to roll back the stack or one of its services.
func (r *Record) IsRollbackByHand() bool {
	return r.Source == project.FromRollback || len(r.Abandons) > 0
}

// Busy reports whether a stack is being deployed.
func Busy(tx store.ReadTx, name string) bool {
	return Active.Get(tx, project.ID(name, Stacks.Get(tx, name).Value.Latest())).Version != 0
}

// LastDeployed returns the newest stored revision that was not rolled back.
func LastDeployed(tx store.ReadTx, stack string) Revision {
	for _, rec := range History(tx, stack) {
		if rec.State != project.RolledBack {
			return Revisions.Get(tx, rec.ID).Value
		}
	}
	return Revision{}
}
