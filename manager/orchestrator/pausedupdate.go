package orchestrator

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
)

// While a failed update is paused, the current spec is known to be bad. A task of an earlier version that crashes, moves or loses its node
// is therefore replaced by one of its own version, and a slot that is added gets the last good one.

// replaced returns the task whose version and restart history the slot's next task takes over; nil if the slot has none.
func (p *pass) replaced(s *slot) *store.Task {
	if p.failedUpdate() {
		for _, t := range slices.Backward(s.tasks) {
			holdsSlot := t.Desired <= api.TaskRunning || stopstate.Interrupted(p.view, p.svc, t, s.tasks[len(s.tasks)-1])
			if holdsSlot && p.keepsVersion(t) {
				return t
			}
		}
	}
	return s.newest()
}

// nextRevision is the revision of the slot's next task.
func (p *pass) nextRevision(s *slot) uint64 {
	t := p.replaced(s)
	if t == nil && p.failedUpdate() && lineage.UpdateFailed(p.view, p.svc) {
		t = &store.Task{Slot: s.slot, NodeID: s.node, Revision: p.svc.ServiceRecord.Previous}
	}
	if p.fallsBack(s) {
		return p.lastGood()
	}
	if t != nil && p.keepsVersion(t) {
		return t.Revision
	}
	return p.svc.Revision
}

// continues reports whether the successor of a task has the same version.
func (p *pass) continues(t *store.Task) bool {
	return p.clean(t) || p.keepsVersion(t) || p.isOfLastGood(t) && p.isMisfit()
}

// keepsVersion reports whether a task is of an earlier version, which its successor must have too.
func (p *pass) keepsVersion(t *store.Task) bool {
	if !p.failedUpdate() || p.clean(t) {
		return false
	}
	spec := p.svc.Revs[t.Revision]
	return p.canCreate(spec) && !p.newVersionHadData(t, spec)
}

// canCreate reports whether an earlier spec, which may be nil, still has its secrets, configs and networks.
func (v *serviceView) canCreate(spec *swarm.ServiceSpec) bool {
	if spec == nil {
		return false
	}

	lacksDependency := func(id string) bool { return v.view.Dependency(id) == nil }
	lacksNetwork := func(id string) bool { return v.view.Network(id) == nil }
	return !slices.ContainsFunc(store.DependencyIDs(spec), lacksDependency) && !slices.ContainsFunc(store.NetworkIDs(spec), lacksNetwork)
}

// newVersionHadData reports whether the new version may have mounted a volume of an old task. It may have changed the format of the data,
// which the old version could then damage.
func (v *serviceView) newVersionHadData(old *store.Task, spec *swarm.ServiceSpec) bool {
	tasks, shared := v.tasksWithDataOf(v.placeOf(old), spec, v.svc.Spec)
	tried, started := v.newTasksAmong(tasks)

	// The task that had a shared volume may be gone from the history, so only tasks that never started are proof.
	return started || shared && !tried
}

// tasksWithDataOf returns the tasks that can have mounted the data that two specs have in common in a slot, and whether slots share it.
func (v *serviceView) tasksWithDataOf(at place, old, later *swarm.ServiceSpec) (_ []*store.Task, shared bool) {
	shared, ofSlot := commonVolumes(old, later)
	if shared {
		return v.view.TasksByService(v.svc.Id), true
	}

	// The undeclared files of a cache are not handed back to an older image.
	passesBetweenImages := func(cp *volumes.Copy) bool {
		return !volume.IsUndeclaredCache(cp.Name) || !volume.IsCache(old.TaskTemplate.ContainerSpec, volume.CacheDirectory)
	}
	if ofSlot || slices.ContainsFunc(volumes.Open(v.view, nil).Unnamed(old), passesBetweenImages) {
		return v.view.TasksBySlot(v.svc.Id, at.slot, at.node), false
	}
	return nil, false
}

func mayHaveStarted(t *store.Task) bool {
	return t.State >= api.TaskAssigned && t.State != api.TaskRejected
}

// newTasksAmong reports whether any of the tasks is of the new version, and whether one of those may have started.
func (v *serviceView) newTasksAmong(tasks []*store.Task) (tried, started bool) {
	for _, t := range tasks {
		if !v.clean(t) {
			continue
		}
		tried = true
		if mayHaveStarted(t) {
			return true, true
		}
	}
	return tried, false
}

// commonVolumes reports whether two specs mount the same data: a volume that slots can share, and one that belongs to a slot.
func commonVolumes(old, current *swarm.ServiceSpec) (shared, ofSlot bool) {
	if old.TaskTemplate.ContainerSpec == nil || current.TaskTemplate.ContainerSpec == nil {
		return false, false
	}
	for _, m := range current.TaskTemplate.ContainerSpec.Mounts {
		inBoth := slices.ContainsFunc(old.TaskTemplate.ContainerSpec.Mounts, func(o mount.Mount) bool { return o.Source == m.Source })
		isWritableBind := m.Type == mount.TypeBind && m.Source != "" && !m.ReadOnly
		switch {
		case !inBoth, !volume.IsNamed(m) && !isWritableBind: // A volume counts even if it is read-only.
		case strings.Contains(m.Source, ".Task."):
			ofSlot = true
		default:
			shared = true
		}
	}
	return shared, ofSlot
}
