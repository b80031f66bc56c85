package appvars

import (
	"iter"
	"math"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file places variables and the revisions of services in the history of their stack.

// DeployRecords names the collection that package deploy writes. Each of its documents begins with a project.Deploy.
const DeployRecords = "deploys"

// LastDeployBefore returns the newest deploy of a stack that had begun by some time.
func LastDeployBefore(tx store.ReadTx, stack string, at time.Time) (_ project.Deploy, found bool) {
	for deploy := range deploysOf(tx, stack, math.MaxUint64) {
		if !deploy.Started.After(at) {
			return deploy, true
		}
	}
	return project.Deploy{}, false
}

// deploysOf yields the deploys of a stack up to a revision, the newest first.
func deploysOf(tx store.ReadTx, stack string, upTo uint64) iter.Seq[project.Deploy] {
	records := store.Collection[project.Deploy](DeployRecords)
	var numbers []uint64
	for _, id := range records.Names(tx, stack+".") {
		if of, number := project.ParseID(id); of == stack && number <= upTo {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return func(yield func(project.Deploy) bool) {
		for _, number := range slices.Backward(numbers) {
			if !yield(records.Get(tx, project.ID(stack, number)).Value) {
				return
			}
		}
	}
}

// deployOf returns the number of the deploy that has written a revision of a service; 0 if none has.
func deployOf(written *api.Revision) uint64 {
	cause := revisionnote.CauseOf(written)
	if cause.Kind != revisionnote.Deploy {
		return 0
	}
	_, number := project.ParseID(cause.DeployID)
	return number
}

// StackRevision returns the revision that a stack had when one of its services was written; 0 if that was before its history.
func StackRevision(tx store.ReadTx, stack string, written *api.Revision) uint64 {
	if number := deployOf(written); number != 0 {
		return number
	}
	succeededSince := false
	for d := range deploysOf(tx, stack, AfterAllRevisions) {
		succeededSince = succeededSince || d.State == project.Succeeded
		// A change of variables that was superseded stays set, but the rollback of its successor may have taken it from the service.
		// It counts as later than the revision once another deploy has rolled it out.
		superseded := d.Source == project.FromEnv && d.State == project.Failed && !failedInService(d)
		if superseded && succeededSince {
			continue
		}
		if d.State != project.RolledBack && d.Started.UnixNano() < written.Created {
			return d.Revision
		}
	}
	return 0
}

func failedInService(d project.Deploy) bool { return d.Cause != nil && d.Cause.Service != "" }

// Wrote reports whether a change of variables has written a revision of a service, as far as the stack's history still tells.
func Wrote(tx store.ReadTx, stack string, written *api.Revision) bool {
	number := deployOf(written)
	for d := range deploysOf(tx, stack, number) {
		return d.Revision == number && d.Source == project.FromEnv
	}
	return false
}

// MayHaveFailed reports whether the rollout of a variable is under way or has failed in a service, and no deploy has succeeded since.
func MayHaveFailed(tx store.ReadTx, stack string, v Variable) bool {
	for d := range deploysOf(tx, stack, AfterAllRevisions) {
		if d.State == project.Succeeded {
			return false
		}
		if d.Revision == v.Revision && (d.Source == project.FromEnv || v.ByCI) {
			return !d.State.Done() || failedInService(d)
		}
	}
	return false
}
