package orchestrator_test

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// The leader heard of each task's start a minute ago, and of its end just now.
func TestWhatATaskProves(t *testing.T) {
	const second = int64(time.Second)
	s := storetest.NewCluster(t, nil)
	for _, id := range []string{"up", "down"} {
		node := &api.NodeRecord{Id: id, Hostname: id, Availability: "active", FeatureLevel: api.FeatureLevel}
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
	}
	storetest.Commit(t, s,
		&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "down", State: "down"}}},
		&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "web", Name: "web", SpecJson: []byte(`{"Name":"web"}`)}}})
	running := func(seconds int64) *api.TaskReport {
		return &api.TaskReport{State: uint32(api.TaskRunning), Ran: seconds * second}
	}
	ended := func(seconds int64, cause reason.Cause, text string) *api.TaskReport {
		why := reason.Reason{Code: reason.Exited, Cause: cause}
		return &api.TaskReport{State: uint32(api.TaskFailed), Ran: seconds * second, Reason: why.Encode(), Err: text}
	}
	for _, tc := range []struct {
		name, node     string
		slot           uint64
		updated        bool
		status         *api.TaskReport
		monitor        int64
		passed, failed bool
	}{
		{name: "silence", node: "up", status: running(0), monitor: 5},
		{name: "confirmed", node: "up", status: running(5), monitor: 5, passed: true},
		{name: "monitor time raised later", node: "up", status: running(5), monitor: 30, passed: true},
		{name: "early crash, heard late", node: "up", status: ended(3, "", ""), monitor: 5, failed: true},
		{name: "late crash", node: "up", status: ended(6, "", ""), monitor: 5, passed: true},
		{name: "early reboot", node: "up", status: ended(0, reason.ByNode, ""), monitor: 5},
		{name: "late reboot", node: "up", status: ended(5, reason.ByNode, ""), monitor: 5, passed: true},
		{name: "early kill", node: "up", status: ended(3, reason.ByOperator, ""), monitor: 5},
		{name: "high slot of a scale", node: "up", slot: 1000, status: running(0), monitor: 5, passed: true},
		{name: "high slot of an update", node: "up", slot: 1000, updated: true, status: running(0), monitor: 5},
		{name: "high slot, too soon", node: "up", slot: 1000, status: running(0), monitor: 90},
		{name: "high slot on a node that is down", node: "down", slot: 1000, status: running(0), monitor: 5},
		{name: "crash that the node has not timed", node: "up", status: ended(0, "", "task: non-zero exit (255)"), monitor: 90, failed: true},
		{name: "kill on a node that was removed since", node: "gone", status: ended(0, reason.ByOperator, ""), monitor: 5, passed: true},
	} {
		task := &store.Task{
			ServiceID: "web", Revision: 1, Slot: tc.slot, NodeID: tc.node, Restarts: &api.Restarts{Updated: tc.updated},
			State: api.TaskState(tc.status.State), Status: tc.status, Started: second, Updated: 61 * second,
		}
		s.View(func(view store.ReadTx) {
			passed, _ := orchestrator.PassedMonitor(view, task, tc.monitor*second, task.Updated)
			failed := orchestrator.FailedWithin(task, tc.monitor*second)
			if passed != tc.passed || failed != tc.failed {
				t.Errorf("%s: passed %v, failed %v", tc.name, passed, failed)
			}
		})
	}
}
