package volumes

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/reason"
)

// The image of a database runs its init scripts only on an empty directory. If one fails, the task crashes, and its restart serves half
// a database. This file follows a first start until it is known to have worked or not.
//
//	task 1 starts on the empty copy   Init{Task: 1}
//	task 1 crashes                    Init{Task: 1, CrashedTask: 1}
//	task 2 starts on what it left     Init{Task: 2, CrashedTask: 1}
//	task 2 keeps running              Init{Task: 2, CrashedTask: 1, FailedAt: …}
//
// A server that lacks its password crashes too. But so do all its restarts, and the task that runs in the end has another version.

// Init is the first start of a database on a copy. It is zero once a server has run well there.
type Init struct {
	// Stamp is that of the data. Whatever does not continue it, such as a reset or a restore, leaves the record void.
	Stamp Stamp
	// Task is the latest that has started on the copy.
	Task string
	// CrashedTask is the first that has crashed with CrashedVersion, which is a versionOf.
	CrashedTask    string `json:",omitempty"`
	CrashedVersion string `json:",omitempty"`
	// FailedAt is when a restart of that version had kept running, in Unix nanoseconds. From then on only a person ends the record.
	FailedAt int64 `json:",omitempty"`
}

func (i Init) isOpen() bool { return i.Task != "" && i.FailedAt == 0 }

// followInit notes that a task is about to start with some copies. Its node has looked at them before it copies any file there.
func (c *Catalog) followInit(svc *store.Service, t *store.Task, found []*volumepb.Found) {
	for _, f := range found {
		cp := c.On(f.Name, t.NodeID)
		if f.Absent || !c.initializes(svc.Revs[t.Revision], cp) {
			continue
		}

		if f.Empty {
			cp.Init = Init{Stamp: cp.Stamp, Task: t.ID}
		} else if cp.Init = c.initOf(cp); cp.Init.isOpen() {
			cp.Init.Task = t.ID
		}
		c.put(cp)
	}
}

// initOf returns the record of a copy with what has become of its latest task.
func (c *Catalog) initOf(cp *Copy) Init {
	init := cp.Init
	if !cp.Continues(init.Stamp) {
		return Init{}
	}
	t := c.tx.Task(init.Task)
	if !init.isOpen() || t == nil || t.ID == init.CrashedTask || c.tx.Service(t.ServiceID) == nil {
		return init
	}

	spec := c.tx.Service(t.ServiceID).Revs[t.Revision]
	isRestart := versionOf(spec) == init.CrashedVersion
	hasKeptRunning := t.Started != 0 && t.Status.GetRan() >= int64(specdefault.Monitor)

	// A health check may pass while the scripts still run, so the first start lasts at least as long as its deploy.
	isProven := hasKeptRunning && c.hasOutlivedDeploy(spec, t)

	switch {
	case isRestart && hasKeptRunning:
		init.FailedAt = t.Started + int64(specdefault.Monitor)
	case isProven:
		return Init{}
	case hasCrashed(t) && !isRestart:
		init.CrashedTask = t.ID
		init.CrashedVersion = versionOf(spec)
	}
	return init
}

// versionOf is the same for a task and its restarts, also after the service was removed and deployed again.
func versionOf(spec *swarm.ServiceSpec) string {
	encoded, _ := json.Marshal(containerOf(spec)) // The spec was decoded from JSON.
	return fmt.Sprintf("%.8x", sha256.Sum256(encoded))
}

// hasCrashed reports whether the program of a task has run, and has ended by itself or for its health check.
func hasCrashed(t *store.Task) bool {
	if t.Status.Cause() != reason.ByApp {
		return false
	}

	// The entrypoint sources a shell script, so an "exit 0" in one ends the task.
	ends := []reason.Code{reason.Exited, reason.OutOfMemory, reason.Unhealthy, reason.ProbeTimeout}
	return t.State == api.TaskComplete || slices.Contains(ends, t.Status.Why().Code)
}

// hasOutlivedDeploy reports whether the deploy in which a task began, if any, has had its verdict without a crash of that task.
func (c *Catalog) hasOutlivedDeploy(spec *swarm.ServiceSpec, t *store.Task) bool {
	deploy, found := appvars.LastDeployBefore(c.tx, spec.Labels[api.StackLabel], time.Unix(0, t.Created))
	if !found {
		return true
	}
	if !deploy.State.Done() {
		return false
	}
	return !hasCrashed(t) || deploy.Ended.Before(time.Unix(0, t.Updated))
}

// SettleInits stores what has become of first starts, before their tasks are forgotten. It reports whether one of them still has a task.
func (c *Catalog) SettleInits() (isUnderWay bool) {
	for _, svc := range c.tx.Services() {
		_ = store.Try(func() { // A record that does not decode must not hold up the others. Lists report it.
			for _, cp := range c.initializedBy(svc.Spec) {
				c.settleInit(cp)

				t := c.tx.Task(cp.Init.Task)
				isUnderWay = isUnderWay || cp.Init.isOpen() && t != nil && t.Live()
			}
		})
	}
	return isUnderWay
}

// settleInit leaves a mark that has become void to the next claim: see AwaitsNewInit.
func (c *Catalog) settleInit(cp *Copy) {
	if init := c.initOf(cp); cp.Init.isOpen() && init != cp.Init {
		cp.Init = init
		c.put(cp)
	}
}

// IsInitInDoubt reports whether the present version of a service has crashed in its first start, and no restart has kept running yet.
func (c *Catalog) IsInitInDoubt(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(c.initializedBy(spec), func(cp *Copy) bool {
		init := c.initOf(cp)
		return init.isOpen() && init.CrashedVersion == versionOf(spec)
	})
}
