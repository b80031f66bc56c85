package servicestatus

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/serving"
)

// maxMissing bounds the replicas that a verdict names.
const maxMissing = 5

// describeMissing returns a sentence for each replica that does not serve.
func (r *reading) describeMissing() (missing []string) {
	name := r.svc.Name

	var nodes GlobalNodes
	if mode := r.svc.Spec.Mode; mode.Global != nil || mode.GlobalJob != nil {
		nodes = NodesOfGlobal(r.tx, r.svc)
		if len(nodes.Wanted) == 0 {
			missing = append(missing, fmt.Sprintf("service %s has no node: no active node meets its constraints", name))
		}
	}
	for _, node := range nodes.Down {
		missing = append(missing, fmt.Sprintf("the change of %s has not reached node %s, which is down, unfit or too old", name, node))
	}
	for _, node := range nodes.Paused {
		missing = append(missing, fmt.Sprintf("the change of %s has not reached node %s, which is paused", name, node))
	}

	for _, tasks := range serving.Slots(r.tx, r.svc.Id) {
		switch first, why := tasks[0], r.whyMissing(tasks); {
		case why == "":
		case first.Slot != 0:
			missing = append(missing, fmt.Sprintf("replica %s.%d %.500s", name, first.Slot, why))
		case nodes.Wanted[first.NodeID]:
			missing = append(missing, fmt.Sprintf("the task of %s on node %s %.500s", name, r.tx.Node(first.NodeID).GetHostname(), why))
		}
	}

	if more := len(missing) - maxMissing; more > 1 {
		missing = append(missing[:maxMissing], fmt.Sprintf(`%d more replicas are missing: see "skein service ps %s"`, more, name))
	}
	return missing
}

// whyMissing completes a sentence about a slot. It returns "" for one that serves, or has done its part of a job.
func (r *reading) whyMissing(tasks []*store.Task) string {
	if i := slices.IndexFunc(tasks, r.runs); i >= 0 {
		if t := tasks[i]; unreachable(t) || orchestrator.Unhealthy(t.Status) {
			return "is not ready: " + t.Status.Err
		}
		return ""
	}

	switch t := tasks[len(tasks)-1]; {
	case t.State == api.TaskComplete && r.svc.Job():
		return ""
	case t.State == api.TaskComplete && r.mayEnd():
		return "has exited with 0, and is not restarted"
	case t.Live() && orchestrator.OnDownNode(r.tx, t):
		return "is on node " + r.tx.Node(t.NodeID).GetHostname() + ", which is down"
	case t.Status.GetErr() != "":
		return "does not run: " + t.Status.Err
	}
	return fmt.Sprintf(`does not run: see "skein why %s"`, r.svc.Name)
}
