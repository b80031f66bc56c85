// This file says what a task proves about its version: who ended it, and whether it has outlived its monitor time. Updates, canaries
// and deploys all ask here. Silence proves nothing, so the task's node measures how long it ran and says so in TaskReport.Ran. That is a
// duration, which means that neither a late report nor a difference between two clocks changes the answer.

package orchestrator

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/store"
	"skein/runtime/reason"
)

// monitoredSlots is how many slots of a service are monitored even though no update made their tasks. They are the evidence for a new
// service. Monitoring all slots would cost one more log write for each task of a plain scale.
const monitoredSlots = 32

// EndCause returns who ended a task, or "" if it has not ended.
func EndCause(t *store.Task) reason.Cause {
	return t.Status.Cause()
}

// FailedWithin reports whether the app ended a task before it ran, or within monitor nanoseconds after that.
func FailedWithin(t *store.Task, monitor int64) bool {
	return EndCause(t) == reason.ByApp && lifetime(t) <= monitor
}

// endedAsMeant reports whether a task has exited with 0 because its work is done, so that an update does not count it as failed.
// PassedMonitor stays false for an early exit, which is no reason to stop the running tasks of other slots.
func (v *serviceView) endedAsMeant(t *store.Task) bool {
	if t.State != api.TaskComplete || conditionAllows(v.svc, t) {
		return false
	}
	if v.rollsBack() && v.svc.UpdateStatus.Why().Code.Failure() {
		return true // This version was accepted before.
	}

	// Servers have such restart policies too. If one exits at once, the update must not go on to its other replicas.
	return !ReplacedRunningTask(t)
}

// ReplacedRunningTask reports whether a task was made to take the place of one that was still running.
func ReplacedRunningTask(t *store.Task) bool {
	return t.Restarts.GetPredecessor() != api.Predecessor_NOT_RUNNING
}

// lifetime returns for how many nanoseconds an ended task ran.
func lifetime(t *store.Task) int64 {
	if ran := t.Status.GetRan(); ran > 0 {
		return ran
	}
	if t.Started == 0 {
		return 0
	}
	// The node has not measured it, so all that is known is when the leader heard of the start and of the end.
	return t.Updated - t.Started
}

// PassedMonitor reports whether a task is known to have run for monitor nanoseconds, also if it has ended since. If time alone can
// change the answer, lookAgain says when. Otherwise it is 0, and only a change of the task or of its node can.
func PassedMonitor(view store.ReadTx, t *store.Task, monitor, now int64) (passed bool, lookAgain int64) {
	if EndCause(t) == reason.ByApp {
		return !FailedWithin(t, monitor), 0
	}
	confirmed := t.Status.GetRan()
	if confirmed > 0 && confirmed >= monitor {
		return true, 0
	}
	if t.Started == 0 {
		return false, 0
	}
	periods := MonitorPeriods(view, t)
	if len(periods) > 0 && confirmed < slices.Max(periods) {
		return false, 0 // its node has more to report
	}

	// No further report will come: the node is gone, the task is not monitored, or the monitor time was raised after it was made.
	if t.State.Terminal() {
		return EndCause(t) != reason.ByNode && lifetime(t) >= monitor, 0
	}
	if over := t.Started + monitor; over > now {
		return false, over
	}
	return !OnDownNode(view, t), 0
}

// OnDownNode reports whether a task's node is marked down, so that its status is only what was heard last.
func OnDownNode(view store.ReadTx, t *store.Task) bool {
	return view.Node(t.NodeID).GetStatus().GetState() == string(swarm.NodeStateDown)
}

// MonitorPeriods returns the running times, in ascending nanoseconds, that a task's node has to confirm with a report. They are all
// that an update, a rollback or a deploy may ask for; with default settings that is one. It returns nil for a task that is not monitored.
func MonitorPeriods(view store.ReadTx, t *store.Task) []int64 {
	if t.Slot > monitoredSlots && !t.Restarts.GetUpdated() {
		return nil
	}
	if view.Node(t.NodeID).GetFeatureLevel() == 0 {
		return nil // The node was removed, or has never connected.
	}
	svc := view.Service(t.ServiceID)
	if svc == nil || svc.Job() || svc.Revs[t.Revision] == nil {
		return nil
	}
	spec := svc.Revs[t.Revision]
	periods := []int64{int64(specdefault.Monitor)}
	for _, config := range []*swarm.UpdateConfig{spec.UpdateConfig, spec.RollbackConfig} {
		// An update stretches the monitor time beyond its delay, and a deploy of a new service does not.
		periods = append(periods, int64(specdefault.UpdateConfig(config).Monitor))
		if config != nil && config.Monitor > 0 {
			periods = append(periods, int64(config.Monitor))
		}
	}
	slices.Sort(periods)
	return slices.Compact(periods)
}

// DueReport is for code that plays a node, such as a plan's forecast. It returns the report that the node of a running task owes by
// now, or nil, and when the next one is due, or 0.
func DueReport(view store.ReadTx, t *store.Task, now int64) (report *api.TaskReport, next int64) {
	if t.State != api.TaskRunning {
		return nil, 0
	}
	for _, period := range MonitorPeriods(view, t) {
		if due := t.Started + period; due > now {
			return report, due
		}
		if period > t.Status.Ran {
			report = proto.CloneOf(t.Status)
			report.Ran = period
		}
	}
	return report, 0
}
