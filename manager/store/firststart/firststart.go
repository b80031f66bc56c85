// Package firststart decides which tasks may fail their health check while they set an app up: the first ones of a service that a
// running "skein deploy" has created. It stores nothing, so every leader comes to the same answer.
package firststart

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/revisionnote"
)

const maxPeriod = 5 * time.Minute

const deploys store.Collection[deploy] = appvars.DeployRecords

// deploy is a part of the record that package deploy writes.
type deploy struct {
	State          project.State
	Source         string
	Options        project.Options
	SupersedeAsked bool
	Steps          []project.Progress
}

// Period returns how long the first tasks of a revision may take to listen; 0 if no running deploy has created the service with it.
func Period(tx store.ReadTx, svc *store.Service, revision uint64) time.Duration {
	d := deployOf(tx, svc, revision)
	isStackDeploy := d.Options.Supersede && !d.SupersedeAsked
	if d.State != project.Running || d.Source != project.FromProject || isStackDeploy {
		return 0
	}

	createsService := func(step project.Progress) bool { return step.Name == svc.Name && step.Action == project.Create }
	if !slices.ContainsFunc(d.Steps, createsService) {
		return 0
	}

	// Some apps hang until a restart cures them. The other half is for that.
	if timeout := d.Options.Timeout; timeout > 0 {
		return min(maxPeriod, timeout/2)
	}
	return maxPeriod
}

// deployOf returns the deploy that has written a revision, or the zero value.
func deployOf(tx store.ReadTx, svc *store.Service, revision uint64) (d deploy) {
	for _, written := range svc.Revisions {
		if cause := revisionnote.CauseOf(written); written.Number == revision && cause.Kind == revisionnote.Deploy {
			// A record that does not decode must not keep tasks from their nodes. Its deploy reports it.
			_ = store.Try(func() { d = deploys.Get(tx, cause.DeployID).Value })
		}
	}
	return d
}

// IsFirst reports whether no container has run in a task's slot before it. The slot of a global service is its node.
func IsFirst(tx store.ReadTx, t *store.Task) bool {
	node := ""
	if t.Slot == 0 {
		node = t.NodeID
	}
	return isFirstOf(tx.TasksBySlot(t.ServiceID, t.Slot, node), t)
}

func isFirstOf(slot []*store.Task, t *store.Task) bool {
	var rejected uint64
	for _, other := range slot {
		if other.Generation >= t.Generation {
			continue
		}
		if other.State != api.TaskRejected {
			return false
		}
		rejected++
	}

	// An attempt whose task is no longer kept may have run.
	return t.Restarts.GetAttempts() <= rejected
}
