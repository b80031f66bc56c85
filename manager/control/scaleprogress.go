package control

import (
	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/serving"
)

// delaysConvergence reports whether a task that a scale-down has removed is shown to Docker's progress display as meant to run.
//
// That display is the one user of the filter _up-to-date. It says "converged" when the tasks that run and are meant to are as many as the
// replicas, so it would not wait for removed tasks to end.
func (l *lister) delaysConvergence(t store.TaskRef) bool {
	if !l.f.on("_up-to-date") || t.Desired() != api.TaskRemove || t.State() != api.TaskRunning {
		return false
	}
	// While a replica is missing the display waits anyway, and a removed task must not be counted in its place.
	complete, known := l.complete[t.ServiceID()]
	if !known {
		complete = l.allReplicasRun(l.tx.Service(t.ServiceID()))
		l.complete[t.ServiceID()] = complete
	}
	return complete
}

func (l *lister) allReplicasRun(svc *store.Service) bool {
	if svc == nil || svc.Spec.Mode.Replicated == nil {
		return false
	}
	slots := map[uint64]bool{}
	for _, t := range l.tx.TasksByService(svc.Id) {
		if serving.NodeNotDown.Task(l.tx, t) && l.upToDate(svc, t.Revision) {
			slots[t.Slot] = true
		}
	}
	return len(slots) >= adjusted.Replicas(l.tx, svc)
}
