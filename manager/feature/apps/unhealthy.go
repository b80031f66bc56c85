package apps

import (
	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// unhealthyStatus returns the status of a slot's task that is in service although its health check has given it up, or nil.
func unhealthyStatus(tx store.ReadTx, slot []store.TaskRef) *api.TaskReport {
	for _, t := range slot {
		if serving.LastHeard.Ref(tx, t) && orchestrator.Unhealthy(t.Complaint()) && !serving.NodeOf(tx, t.NodeID()).IsLost() {
			return t.Status()
		}
	}
	return nil
}

// unhealthy judges a service with such a task. Whether it is down for its users is for its requests to show.
func (v *verdict) unhealthy(tx store.ReadTx, example *api.TaskReport) {
	triage := orchestrator.TriageOf(tx, v.svc, v.now)
	if triage.Widespread() {
		v.add(health.Degraded, health.Unhealthy, "%d of %d replicas fail their health check, and are kept in service: %.280s", triage.Failing, triage.Replicas(), example.Err)
		return
	}
	v.doubt(health.Unhealthy)
	v.add(health.Degraded, health.FewTasks, "a task fails its health check, and will be stopped unless it recovers: %.280s", example.Err)
}
