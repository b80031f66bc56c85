package orchestrator

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

// In each case the task on the node a is told to stop, and that node goes down. It has not heard of the order when the commands end.
func TestSuccessorOfATaskOnADeadNode(t *testing.T) {
	const (
		pinned  = "constraint=node.id==a"
		drained = "node a down; node a drain; advance 3m"
		back    = drained + "; node a ready active"
	)
	for _, tt := range []struct {
		name, service, commands string
		desired                 api.TaskState
		isShownRunning          bool // although it is held at READY
	}{
		{name: "no node takes it", service: pinned, commands: drained, desired: api.TaskReady, isShownRunning: true},
		{name: "another node takes it", commands: "node b;" + drained, desired: api.TaskRunning},
		{name: "the node comes back", service: pinned, commands: back, desired: api.TaskReady, isShownRunning: true},
		{name: "with the data", service: "volume=d", commands: "node b;" + back, desired: api.TaskReady},
		{name: "it has the dead node already", service: "volume=d", commands: "service web force=1; node a down; node a ready", desired: api.TaskReady},
		{name: "the old task has then ended", service: pinned, commands: back + "; status web.1#1 shutdown", desired: api.TaskRunning},
		{name: "the node is removed", service: pinned, commands: drained + "; node a remove", desired: api.TaskRunning},
		{name: "start-first", service: pinned + " u.order=start-first", commands: drained, desired: api.TaskRunning},
		{name: "a job", service: pinned + " job=1/1", commands: "node a down; advance 1m; node a ready", desired: api.TaskReady},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a; service web "+tt.service+"; agents;"+tt.commands)

			sc.view(func(tx store.ReadTx) {
				next, _ := tx.NewestTask("web", 1, "")
				isShownRunning := AwaitsNode(tx, next.Task())
				if next.Desired() != tt.desired || isShownRunning != tt.isShownRunning {
					t.Errorf("desired %v, shown as running %v; want %v, %v:\n%s", next.Desired(), isShownRunning, tt.desired, tt.isShownRunning, &sc.out)
				}
			})
		})
	}
}

// The old task is kept for its grace period, but does not serve. The prepared task of the abandoned version must not start beside it.
func TestRollbackWhileTheOldTaskIsOnADeadNode(t *testing.T) {
	for _, tt := range []struct{ name, service, back string }{
		{name: "a rollback", service: "volume=d", back: "rollback web"},
		{name: "an update to the old version", service: "volume=d", back: "service web image=v1"},
		{name: "a grace period by label", service: "option=skein.node.down-grace=1m", back: "rollback web"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a; service web "+tt.service+"; agents; lineage; service web image=v2; node a down;"+tt.back)

			if wanted := sc.count("web", func(task *store.Task) bool { return task.Desired <= api.TaskRunning }); wanted != 1 {
				t.Errorf("%d tasks are wanted:\n%s", wanted, &sc.out)
			}
		})
	}
}
