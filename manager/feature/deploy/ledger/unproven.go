package ledger

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// HasEverCompleted reports whether the current execution of a job has completed on any node, even one that is gone.
func HasEverCompleted(tx store.ReadTx, job *store.Service) bool {
	return servicestatus.HasCompleted(tx, job) || sawCompletion(tx, job)
}

// sawCompletion reports whether an earlier deploy has seen the current execution of a global job complete. Its tasks go with their nodes.
func sawCompletion(tx store.ReadTx, job *store.Service) bool {
	if job.Spec.Mode.GlobalJob == nil {
		return false
	}

	return slices.ContainsFunc(History(tx, job.Spec.Labels[api.StackLabel]), func(rec *Record) bool {
		st := rec.Step(job.Name)
		isOfThisExecution := rec.State.Done() && rec.Ended.UnixNano() >= job.RevisionCreated()
		return isOfThisExecution && st != nil && st.State == project.Succeeded && st.Ready > 0
	})
}
