package standbys

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

func TestFailoverGivesUpTheTaskOfAHeldNode(t *testing.T) {
	for _, tt := range []struct {
		name   string
		status *api.NodeStatus
		want   api.TaskState
	}{
		{name: "held back", status: &api.NodeStatus{State: "unknown", HeldUntil: int64(time.Hour)}, want: api.TaskOrphaned},
		{name: "ready, so it reports the end itself", status: &api.NodeStatus{State: "ready"}, want: api.TaskRunning},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			task := api.TaskID("db", 1, "", 2)
			create := &api.TaskCreate{ServiceId: "db", Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 2}}}
			c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
			c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{"a"}}}})
			c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: "a", State: uint32(api.TaskRunning)}}})
			tt.status.NodeId = "a"
			c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: tt.status}})

			c.failOverTo("b")

			c.store.View(func(tx store.ReadTx) {
				if got := tx.Task(task); got.State != tt.want || got.Desired <= api.TaskRunning {
					t.Errorf("the old task is %s and should be %s, want %s", got.State, got.Desired, tt.want)
				}
			})
		})
	}
}

// holdAsTooOld does to a node what a leader does to one of a release before the previous one.
func (c *cluster) holdAsTooOld(node string) {
	c.putNode(node, api.RoleWorker, api.MinLevel-1)
	c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: node, State: "unknown", HeldUntil: int64(time.Hour)}}})
}

func TestNothingFailsOverFromANodeThatIsTooOld(t *testing.T) {
	for _, test := range []struct {
		name   string
		isDown bool
		want   string // in the reason why a person must decide
	}{
		{name: "it is held back", want: "skein upgrade --node a"},
		{name: "it has fallen silent", isDown: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			c.lease("30s")
			c.holdAsTooOld("a")
			if test.isDown {
				c.mark("a", "down")
			}
			c.tidy()

			c.change("data", func(set *volumeSet, source primary) {
				if set.leaseOf(source) == 0 {
					t.Error("it has lost its lease")
				}
				got := set.manualFailoverReason(source, set.writesUntil(source, c.now))
				if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
					t.Errorf("got the reason %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestStatusNamesANodeThatIsTooOld(t *testing.T) {
	for _, test := range []struct{ name, node string }{
		{"the source", "a"},
		{"the standby", "b"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newProtectedCluster(t)
			c.holdAsTooOld(test.node)

			got := c.status("data").Problem
			if !strings.HasPrefix(got, "its standby copy is not brought up to date") || !strings.Contains(got, "skein upgrade --node "+test.node) {
				t.Errorf("got %q", got)
			}
		})
	}
}
