package orchestrator

import (
	"cmp"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/store"
	"skein/runtime/reason"
)

type viewOfOneNode struct {
	store.ReadTx
	status *api.NodeStatus
}

func (v viewOfOneNode) Node(id string) *store.Node { return &store.Node{Id: id, Status: v.status} }

func TestStateOfAMember(t *testing.T) {
	const now = int64(24 * time.Hour)
	blocked := &api.NodeStatus{State: "ready", Conditions: api.Conditions{{Kind: api.NodeCondition_OVERLAY_BLOCKED}}}
	update := &api.Restarts{Predecessor: api.Predecessor_SERVING}
	for name, tc := range map[string]struct {
		state, desired api.TaskState // by default running
		age            time.Duration // by default an hour
		why            reason.Reason
		madeBy         *api.Restarts
		node           *api.NodeStatus
		want           memberset.State
	}{
		"runs":                    {want: memberset.Healthy},
		"has just started":        {age: time.Second, want: memberset.Settling},
		"one probe failed":        {why: reason.Reason{Code: reason.CheckFails, Check: reason.CheckFailing}, want: memberset.Settling},
		"paused for a backup":     {why: reason.Reason{Code: reason.Paused}, want: memberset.Settling},
		"not heard by the leader": {node: &api.NodeStatus{State: "unknown"}, want: memberset.Settling},
		"unhealthy":               {why: reason.Reason{Code: reason.CheckFails, Check: reason.CheckUnhealthy}, want: memberset.Missing},
		"node down":               {node: &api.NodeStatus{State: "down"}, want: memberset.Missing},
		"tunnel blocked":          {node: blocked, want: memberset.Missing},
		"stops":                   {desired: api.TaskShutdown, want: memberset.Restarting},
		"starts in an update":     {state: api.TaskStarting, madeBy: update, want: memberset.Restarting},
		"starts after a crash":    {state: api.TaskStarting, want: memberset.Missing},
		"update has just failed":  {state: api.TaskFailed, madeBy: update, age: time.Second, want: memberset.Restarting},
		"update failed long ago":  {state: api.TaskFailed, madeBy: update, want: memberset.Missing},
	} {
		state := cmp.Or(tc.state, api.TaskRunning)
		since := now - int64(cmp.Or(tc.age, time.Hour))
		task := &store.Task{
			NodeID: "n1", State: state, Desired: cmp.Or(tc.desired, api.TaskRunning), Started: since, Updated: since, Restarts: tc.madeBy,
			Status: &api.TaskReport{State: uint32(state), Reason: tc.why.Encode()}, Attachments: []*api.Attachment{{}},
		}
		reader := memberReader{view: viewOfOneNode{status: cmp.Or(tc.node, &api.NodeStatus{State: "ready"})}, now: now}
		svc := &store.Service{ServiceRecord: &api.ServiceRecord{}, Spec: &swarm.ServiceSpec{}}
		if got := reader.state(svc, []*store.Task{task}); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}
